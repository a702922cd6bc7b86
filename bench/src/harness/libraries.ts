// The clients of other stores have their own directory and lock file. Only
// people who run the comparisons install them.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { ROOT } from './builds.ts'
import { note } from '../base/tool.ts'

const FOLDER = join(ROOT, 'bench/clients')

/** Installs the packages of a folder's lock file, unless they are installed already. */
export function installClients(folder = FOLDER): void {
  const lock = readFileSync(join(folder, 'package-lock.json'), 'utf8')
  // This is a copy of the lock file that was installed.
  const stamp = join(folder, 'node_modules/.installed-lock.json')
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === lock) return
  note('installing the clients of the other stores …')
  const npm = process.platform === 'win32' ? 'npm.cmd' : 'npm'
  const args = ['ci', '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error']
  const { status, error } = spawnSync(npm, args, { cwd: folder, stdio: ['ignore', 'ignore', 'inherit'] })
  if (error !== undefined || status !== 0) throw new Error(`npm ci in ${folder} failed ${error?.message ?? ''}`)
  writeFileSync(stamp, lock)
}

/**
 * Loads one of the clients. Its types are not installed in this checkout, so the caller declares the part that it uses.
 */
export function requireClient<T>(name: string): T {
  return createRequire(join(FOLDER, 'package.json'))(name) as T
}
