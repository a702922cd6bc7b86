// The pages of earlier releases load the client's modules in a browser, with an import map that names each entry point.
// An import of any other entry point would stop them. The nightly tier runs those pages.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { expect, onTestFinished, test } from 'vitest'
import { unpackReleased } from '../released/archive.mjs'

test('the client imports only entry points that the import map of 0.2.0 names', async () => {
  const examples = mkdtempSync(join(tmpdir(), 'coppice-import-map-'))
  onTestFinished(() => rmSync(examples, { recursive: true, force: true }))
  unpackReleased('examples', examples, '0.2.0')
  const page = readFileSync(join(examples, 'shopping-list/page.html'), 'utf8')
  const { imports } = JSON.parse(/<script type="importmap">(.*?)<\/script>/s.exec(page)![1]!)

  const { metafile } = await build({
    absWorkingDir: fileURLToPath(new URL('../..', import.meta.url)),
    entryPoints: ['packages/vkv/dist/index.js', 'packages/mergeable/dist/browser.js'],
    bundle: true,
    platform: 'browser',
    format: 'esm',
    outdir: examples,
    write: false,
    metafile: true,
  })
  const own = Object.entries(metafile.inputs).filter(([file]) => file.startsWith('packages/'))
  const unmapped = own.flatMap(([file, input]) =>
    input.imports
      .map(({ original, path }) => original ?? path)
      .filter((name) => !name.startsWith('.') && !(name in imports))
      .map((name) => `${file} imports ${name}`),
  )
  expect(own.length).toBeGreaterThan(100)
  expect(unmapped).toEqual([])
})
