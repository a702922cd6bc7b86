// The supported versions of Node have every API that the packages use, and are stated alike everywhere.
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const root = new URL('../../../', import.meta.url)
const { isFitNode } = (await import(new URL('scripts/setup.mjs', root).href)) as { isFitNode(version: string): boolean }

test('a version of Node without crc32 is refused', () => {
  expect(['20.15.0', '20.20.2', '22.2.0', '22.14.0', '23.0.0', '24.1.0'].filter((each) => !isFitNode(each))).toEqual([])
  expect(['18.20.0', '20.14.1', '21.7.3', '22.0.0', '22.1.0'].filter(isFitNode)).toEqual([])
})

test('every package states the same versions of Node', () => {
  const packages = readdirSync(new URL('packages', root)).map((name) => `packages/${name}/package.json`)
  for (const file of ['package.json', ...packages]) {
    const { engines } = JSON.parse(readFileSync(new URL(file, root), 'utf8')) as { engines: { node: string } }
    expect({ file, ...engines }).toEqual({ file, node: '^20.15 || >=22.2' })
  }
})
