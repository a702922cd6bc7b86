// A folder is small enough that its listing shows where a new file belongs.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const MOST_FILES = 25
/** The simulator, and whatever is installed or built. */
const EXEMPT = /^packages\/sim$|\/(node_modules|bundle|\.[^/]+)$/

function sourceCounts(folder: string): [string, number][] {
  const entries = readdirSync(join(ROOT, folder), { withFileTypes: true })
  const below = entries.filter((entry) => entry.isDirectory()).map(({ name }) => `${folder}/${name}`)
  const sources = entries.filter(({ name }) => /(?<!\.test)\.[cm]?[jt]s$/.test(name))
  return [[folder, sources.length], ...below.filter((path) => !EXEMPT.test(path)).flatMap(sourceCounts)]
}

test(`no folder outside the simulator has more than ${MOST_FILES} source files`, () => {
  const counts = ['adapters', 'bench', 'bin', 'examples', 'packages', 'scripts'].flatMap(sourceCounts)
  expect(counts.map(([folder]) => folder)).toContain('packages/vkv/src/client/kv')
  expect(counts.filter(([, count]) => count > MOST_FILES)).toEqual([])
})
