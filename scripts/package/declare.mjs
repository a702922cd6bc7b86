// Has the compiler write the declaration file of each source file, from which the package's types and the API reference
// are made. It checks no types, which `npm test` does.
import { spawnSync } from 'node:child_process'
import { join, relative } from 'node:path'
import { root } from './files.mjs'

const DECLARED = join(root, 'node_modules', '.cache', 'coppice-types')

export const declarationFileOf = (source) => join(DECLARED, relative(root, source)).replace(/\.ts$/, '.d.ts')
export const sourceFileOf = (declared) => join(root, relative(DECLARED, declared)).replace(/\.d\.ts$/, '.ts')

/** Throws with the compiler's output. One thread and fewer garbage collections save CPU time. */
export function declareSources() {
  const tsc = join(root, 'node_modules', 'typescript', 'bin', 'tsc')
  const args = [tsc, '-p', join(import.meta.dirname, 'tsconfig.json'), '--outDir', DECLARED, '--singleThreaded']
  const env = { GOGC: '400', ...process.env }
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', env })
  if (status !== 0) throw new Error(`build failed:\n${stdout}${stderr}`)
}
