// Installs programs from conda-forge into the user's cache directory. This file uses only Node's built-in modules.
import { execFile, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { withLock } from '../../scripts/package/build-lock.mjs'

const CACHE = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'coppice-tests')
/** A process must not ask twice for the same lock. */
const requested = new Map()

/**
 * Returns the directory of the programs, or undefined if they are missing and there is no micromamba to install them.
 * `version` applies to each package that names none.
 * @returns {Promise<string | undefined>}
 */
export function condaPrograms(name, version, packages) {
  const home = join(CACHE, `${name}-${version}`)
  mkdirSync(CACHE, { recursive: true })
  const specs = packages.map((each) => (each.includes('=') ? each : `${each}=${version}`))
  if (!requested.has(home))
    requested.set(
      home,
      withLock(`${home}.lock`, () => install(home, specs)),
    )
  return requested.get(home)
}

async function install(home, specs) {
  const complete = join(home, 'complete')
  if (!existsSync(complete)) {
    if (spawnSync('micromamba', ['--version']).status !== 0) return undefined
    // An earlier attempt may have failed halfway.
    rmSync(home, { recursive: true, force: true })
    await promisify(execFile)('micromamba', ['create', '-q', '-y', '-p', home, '-c', 'conda-forge', ...specs])
    writeFileSync(complete, '')
  }
  return join(home, 'bin')
}

/** The path of conda-forge's Node of this version, or undefined if there is no micromamba to install it. */
export async function nodeOf(version) {
  const bin = await condaPrograms('node', version, ['nodejs'])
  return bin && join(bin, 'node')
}
