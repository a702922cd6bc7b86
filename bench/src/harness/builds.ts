// The bundle of a built clone. The benchmarks measure it and not the sources, because it is what users run.
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

export const ROOT = resolve(import.meta.dirname, '../../..')
/** The command as sources, for a profile that needs the file of each function. */
export const SOURCE_COMMAND = 'packages/cli/src/main.ts'

export function commandOf(root = ROOT): string {
  return join(resolve(root), 'dist/packages/cli/bin/coppice.js')
}

/** The URL of an entry point, such as `index` or `vkv/core`. */
export function entryOf(name: string, root = ROOT): string {
  return pathToFileURL(join(resolve(root), 'dist/entries', `${name}.js`)).href
}

/** The clones to compare, by the name of their system. `release` is the directory of a built clone, or ''. */
export function rootsOf(release: string): Record<string, string> {
  return { coppice: ROOT, ...(release !== '' && { release: resolve(release) }) }
}
