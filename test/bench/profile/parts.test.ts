// The patterns by which a profile assigns files to parts.
import { globSync } from 'node:fs'
import { expect, test } from 'vitest'
import { ROOT } from '../../../bench/src/harness/builds.ts'
import { PLACES } from '../../../bench/src/machine/self.ts'

test('every pattern of a package is the first to match some source file', () => {
  const files = globSync('packages/*/src/**/*.ts', { cwd: ROOT })
  const used = new Set(files.map((file) => PLACES.find(([pattern]) => pattern.test(`/${file}`))))
  expect(PLACES.filter((place) => place[0].source.includes('src') && !used.has(place))).toEqual([])
})
