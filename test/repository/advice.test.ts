// An operator cannot tell from one message whether a directory holds the last copy of a write. So no message advises
// deleting or emptying one; a message advises renaming it, or choosing another.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const PACKAGES = fileURLToPath(new URL('../../packages', import.meta.url))
const DESTROYS =
  /(?<!not |an |is |are )\b(delete|remove|empty|wipe|erase|clear) (the|this|that|its|their|these|those|all)\b[^.:;,\n]{0,30}(director(y|ies)|volumes?|disks?|\$\{\w*[dD]ir\})|\b(delete|remove|wipe|erase) \$\{\w*[dD]ir\}|\brm -r/gi

/** Returns the destructive advice in the strings of a source file. */
function destructiveAdvice(source: string): string[] {
  const code = source.replace(/\/\*.*?\*\/|(^|\s)\/\/.*?$/gms, '').replace(/['`] \+\s+['`]/g, '')
  return code.match(DESTROYS) ?? []
}

test('no message advises deleting or emptying a directory', () => {
  const sources = readdirSync(PACKAGES).flatMap((name) => {
    const src = join(PACKAGES, name, 'src')
    return readdirSync(src, { recursive: true, encoding: 'utf8' }).flatMap((file) =>
      file.endsWith('.ts') ? [join(src, file)] : [],
    )
  })
  expect(sources.length).toBeGreaterThan(500)
  const found = sources.flatMap((path) =>
    destructiveAdvice(readFileSync(path, 'utf8')).map((text) => `${path}: ${text}`),
  )
  expect(found).toEqual([])
})

test.each([
  "'If the group has other members, remove this data ' +\n  'directory: the server then registers as a new one'",
  '`stop that server, delete the "tls" subdirectory of its data directory`',
  '`To start afresh, delete ${dataDir}`',
  "'Empty its directory, and join again'",
])('the search finds %j', (source) => {
  expect(destructiveAdvice(source)).toHaveLength(1)
})
