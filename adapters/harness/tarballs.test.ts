// Checks the contents of the adapters' tarballs.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { packAll } from '../../scripts/pack.mjs'
import { adapterDirs } from '../../scripts/package/entries.mjs'

const into = mkdtempSync(join(tmpdir(), 'coppice-adapters-'))
afterAll(() => rmSync(into, { recursive: true, force: true }))

describe('packaging', () => {
  test('tarballs hold what users need and nothing else', () => {
    const packed = packAll(into, adapterDirs()) as { name: string; files: { path: string }[] }[]
    expect(packed.map(({ name }) => name)).toContain('@coppice/keyv')
    for (const { name, files } of packed) {
      const paths = files.map(({ path }) => path)
      expect(paths, name).toEqual(expect.arrayContaining(['package.json', 'README.md', 'LICENSE', 'dist/index.js']))
      const wanted = /^(package\.json|README\.md|LICENSE|dist\/.*\.(js|d\.ts))$/
      expect(
        paths.filter((path) => !wanted.test(path)),
        name,
      ).toEqual([])
    }
  })
})
