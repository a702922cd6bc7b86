// Other runtimes and package managers for smoke tests. Each is installed on first use into node_modules/.cache: Node
// from conda-forge, and the others from their makers' npm packages.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { REPOSITORY } from './foreign-project.js'

const CACHE = process.env['RUNTIMES_CACHE'] ?? join(REPOSITORY, 'node_modules', '.cache', 'runtimes')
const VERSIONS = { bun: '1.5.0', deno: '2.9.6', pnpm: '10.34.10' }

function install(command: string, args: readonly string[], cwd: string): void {
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^npm_/i.test(name)))
  const { status, stderr } = spawnSync(command, args, { cwd, env, encoding: 'utf8' })
  if (status !== 0) throw new Error(`${command} ${args.join(' ')} failed: ${stderr}`)
}

/** The path of this major version of Node, or undefined if it would need micromamba and that is missing. */
export function nodeOf(major: number): string | undefined {
  if (process.versions.node.startsWith(`${major}.`)) return process.execPath
  const prefix = join(CACHE, `node${major}`)
  const program = join(prefix, 'bin', 'node')
  if (existsSync(program)) return program
  if (spawnSync('micromamba', ['--version']).status !== 0) return undefined
  install(
    'micromamba',
    ['create', '--quiet', '--yes', '-p', prefix, '-c', 'conda-forge', `nodejs=${major}`],
    REPOSITORY,
  )
  return program
}

/** The path of the program of Bun or Deno, or of pnpm's script. */
export function toolOf(name: keyof typeof VERSIONS): string {
  const dir = join(CACHE, `${name}-${VERSIONS[name]}`)
  const modules = join(dir, 'node_modules')
  if (!existsSync(join(modules, '.package-lock.json'))) {
    mkdirSync(dir, { recursive: true })
    writeFileSync(join(dir, 'package.json'), '{}')
    install('npm', ['install', '--ignore-scripts', '--prefer-offline', `${name}@${VERSIONS[name]}`], dir)
  }
  if (name === 'pnpm') return join(modules, 'pnpm', 'bin', 'pnpm.cjs')
  // npm has installed only the packages for this platform.
  const [scope, file] = name === 'bun' ? ['@oven', 'bin/bun'] : ['@deno', 'deno']
  return join(modules, scope, readdirSync(join(modules, scope)).sort()[0]!, file)
}
