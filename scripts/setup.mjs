// Prepares a clone: checks the Node version, installs the lock file's packages if necessary, and makes `coppice`
// importable. It uses only built-in modules, because it runs before anything is installed. Every command of a clone calls
// it, so no lifecycle script is needed.
import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { nodeProblem } from '../bin/node-version.cjs'
import { withBuildLock } from './package/build-lock.mjs'
import { root, runIfMain, SOURCE_COMMAND } from './package/files.mjs'
import { isImportable, linkSources } from './package/source-links.mjs'

export { root }

/** Makes npm leave out the dependencies of the root package. */
const ONLY_WORKSPACES = '--workspaces'
/** The compile cache of packages/cli/bin/coppice.js. */
const COMPILE_CACHE = 'node_modules/.cache/node'
/** Files of an npm project. */
const filesOf = (dir) => ({
  lock: join(dir, 'package-lock.json'),
  /** Written by npm when an install is complete. */
  installed: join(dir, 'node_modules', '.package-lock.json'),
  /** The hash of the installed lock file. Modification times cannot be used, because a checkout changes them. */
  stamp: join(dir, 'node_modules', '.coppice-lock'),
})

/** Throws an Error with a readable message if a step fails. */
export async function setup() {
  if (isInstalled() && isImportable()) return
  await withBuildLock(async () => {
    await installTools()
    linkSources()
  })
}

/**
 * Returns the path of the command that runs the sources. The first call in a clone fills Node's compile cache, because
 * each server of a cluster would otherwise strip the types from the same files.
 */
export async function sourceCommand() {
  await setup()
  const load = `require('node:module').enableCompileCache('${COMPILE_CACHE}'); import('@coppice/cli'); import('@coppice/embedded')`
  if (!existsSync(join(root, COMPILE_CACHE))) await step('compiling', 'node', ['-e', load], root)
  return SOURCE_COMMAND
}

/** Whether this Node can run the clone with the packages that are installed. */
export const isInstalled = () => nodeProblem(process.versions.node) === undefined && !needsInstall(filesOf(root), [])

/**
 * Installs the dependencies, unless they are installed. The caller holds the build lock. With `onlyToPack`, a clone that
 * has never had the tools of the tests gets only the workspaces' dependencies, without their optional peers.
 */
export async function installTools({ onlyToPack = false } = {}) {
  const problem = nodeProblem(process.versions.node)
  if (problem !== undefined) throw new Error(problem)
  const files = filesOf(root)
  const isPartial = onlyToPack && (!existsSync(files.installed) || !needsInstall(files, [ONLY_WORKSPACES]))
  // `prepare` is skipped, because the package `coppice` is built when it is packed.
  await install(root, '--ignore-scripts', ...(isPartial ? [ONLY_WORKSPACES, '--legacy-peer-deps'] : []))
}

/** Identifies an install with the further arguments `more`. */
function lockHash({ lock }, more) {
  const hash = createHash('sha256').update(readFileSync(lock)).digest('hex')
  return more.includes(ONLY_WORKSPACES) ? `${hash} only workspaces` : hash
}

function needsInstall(files, more) {
  if (!existsSync(files.installed)) return true
  if (existsSync(files.stamp)) return readFileSync(files.stamp, 'utf8') !== lockHash(files, more)
  return statSync(files.installed).mtimeMs < statSync(files.lock).mtimeMs
}

/**
 * Installs the packages of the lock file in `dir`, unless they are installed. `more` holds further arguments for npm.
 */
export async function install(dir, ...more) {
  const files = filesOf(dir)
  if (!needsInstall(files, more)) return
  // After a complete install, only the packages that have changed are replaced.
  const command = existsSync(files.installed) ? ['install', '--no-save'] : ['ci']
  await npmInstall(dir, [...command, ...more])
  writeFileSync(files.stamp, lockHash(files, more))
}

/** Installs `packages` in place of the lock file's versions, which the next `install` restores. */
export async function installInstead(dir, packages, ...more) {
  await install(dir, ...more)
  writeFileSync(filesOf(dir).stamp, 'other versions')
  await npmInstall(dir, ['install', '--no-save', '--prefer-online', ...more, ...packages])
}

async function npmInstall(dir, command) {
  // Under npm this is the path of npm's script. Otherwise the shell finds npm by name.
  const npm = process.env.npm_execpath
  // NODE_ENV=production would leave out the compiler, and `npm pack --dry-run` passes its flag on to this npm.
  const args = [...command, '--include=dev', '--no-dry-run', '--no-audit', '--no-fund', '--loglevel=error']
  const what = dir === root ? 'installing packages' : `installing packages for ${basename(dir)}`
  if (npm !== undefined && npm.endsWith('.js')) await step(what, 'node', [npm, ...args], dir)
  else await step(what, 'npm', args, dir)
}

/** Runs a command, and shows its output only if it fails. The command `node` means the running Node. */
export function step(what, command, args, cwd) {
  const began = Date.now()
  const seconds = () => `${((Date.now() - began) / 1000).toFixed(1)} s`
  const tty = process.stderr.isTTY === true
  const windows = process.platform === 'win32'
  return new Promise((resolve, reject) => {
    const child = spawn(command === 'node' ? process.execPath : command, args, {
      cwd,
      stdio: ['ignore', 'pipe', 'pipe'],
      // On Windows, npm is a batch file.
      shell: windows && command !== 'node',
    })
    let output = ''
    child.stdout.on('data', (data) => (output += data))
    child.stderr.on('data', (data) => (output += data))
    const timer = tty ? setInterval(() => process.stderr.write(`\r\x1b[2K${what} … ${seconds()}`), 200) : undefined
    const finish = () => {
      clearInterval(timer)
      if (tty) process.stderr.write('\r\x1b[2K')
    }
    child.once('error', (error) => {
      finish()
      reject(new Error(`${what} failed: ${error.message}`))
    })
    child.once('close', (code) => {
      finish()
      if (code !== 0) return reject(new Error(`${what} failed:\n${output.trim()}`))
      process.stderr.write(`${what}: ${seconds()}\n`)
      resolve()
    })
  })
}

runIfMain(import.meta, setup)
