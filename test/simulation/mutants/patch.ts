// Applies a mutant's edits to the text of the sources. No file is written.
import { readFileSync } from 'node:fs'
import type { Edit } from './mutant.ts'

const PACKAGES = new URL('../../../packages/', import.meta.url)

/** Returns the edited sources by their URL. Throws unless each pattern occurs exactly once. */
export function patchedSources(edits: readonly Edit[]): Map<string, string> {
  const sources = new Map<string, string>()
  for (const { file, find, replace } of edits) {
    const url = new URL(file, PACKAGES)
    const parts = (sources.get(url.href) ?? readFileSync(url, 'utf8')).split(find)
    if (parts.length !== 2) throw new Error(`${JSON.stringify(find)} occurs ${parts.length - 1} times in ${file}`)
    sources.set(url.href, parts.join(replace))
  }
  return sources
}
