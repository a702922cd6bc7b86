// Runs the TypeScript compiler for its output alone.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { root } from './files.mjs'

/**
 * Runs the compiler without checking types, which `npm test` does. Throws with the compiler's output. One thread and
 * fewer garbage collections save CPU time.
 */
export function compile(...args) {
  const tsc = [join(root, 'node_modules', 'typescript', 'bin', 'tsc'), ...args, '--noCheck', '--singleThreaded']
  const env = { GOGC: '400', ...process.env }
  const { status, stdout, stderr } = spawnSync(process.execPath, tsc, { encoding: 'utf8', env })
  if (status !== 0) throw new Error(`build failed:\n${stdout}${stderr}`)
}
