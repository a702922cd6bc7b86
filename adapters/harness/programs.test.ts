// Compiles each program of the adapters' pages and of the recipes with strict types, and runs it on the suites'
// cluster. `console.log(…) // text` states what a program must print. The programs with adapters in the manual of
// the previous release are included.
import { execFile } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { startEmbedded, type EmbeddedCluster } from '@coppice/embedded'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { adapterDirs } from '../../scripts/package/entries.mjs'
import { adapterPage, examplesOf, isSameProgram, relocated, type Example } from '../../test/system/support/readme.ts'
import { upgradedPrograms, usesAdapter } from '../../test/system/support/released-manual.ts'
import { copyPackageInto } from './versions.ts'

const adapters = join(import.meta.dirname, '..')
const root = join(adapters, '..')
// Inside adapters/, so that the programs can import the libraries.
const programs = join(adapters, 'programs')
const run = promisify(execFile)

const pages = [
  ...adapterDirs().map((dir) => [adapterPage(dir), basename(dir)]),
  [join(root, 'docs/guide/recipes.md'), 'recipes'],
]
const current = pages.flatMap(([file, name]) => examplesOf(file, name))
const released = upgradedPrograms().filter(
  (program) => usesAdapter(program) && !current.some((each) => isSameProgram(each, program)),
)
const examples = [...current, ...released]

const clusters = new Map<string, EmbeddedCluster>()

/** The programs of each release have their own cluster, because other versions of a program use the same keys. */
async function clusterUrlFor(example: Example): Promise<string> {
  if (current.includes(example)) return process.env['COPPICE_URL']
  const [release] = example.where.split('/')
  if (!clusters.has(release)) clusters.set(release, await startEmbedded({ listen: true, replicas: 1 }))
  return clusters.get(release).url
}

describe('programs of the manual', () => {
  beforeAll(async () => {
    rmSync(programs, { recursive: true, force: true })
    await copyPackageInto(programs)
    for (const [i, example] of examples.entries()) {
      const { language, code } = example
      const addresses = (await clusterUrlFor(example)).replace('coppice://', '').split(',')
      writeFileSync(join(programs, `p${i}.${language === 'ts' ? 'mts' : 'mjs'}`), await relocated(code, addresses))
    }
    const compilerOptions = {
      target: 'es2022',
      lib: ['es2023', 'esnext.disposable'],
      module: 'nodenext',
      strict: true,
      exactOptionalPropertyTypes: false,
      experimentalDecorators: true,
      emitDecoratorMetadata: true,
      skipLibCheck: true,
      types: ['node'],
    }
    writeFileSync(join(programs, 'tsconfig.json'), JSON.stringify({ compilerOptions, include: ['*.mts'] }))
    const compiled = await run(process.execPath, [join(root, 'node_modules/typescript/bin/tsc'), '-p', programs]).catch(
      (error: { stdout: string }) => error,
    )
    expect(compiled.stdout).toBe('')
  })
  afterAll(async () => {
    await Promise.all([...clusters.values()].map((cluster) => cluster.close()))
    rmSync(programs, { recursive: true, force: true })
  })

  test.each(examples.map(({ where }, i) => [where, i] as const))('%s', async (_, i) => {
    const { prints } = examples[i]
    const { stdout, stderr } = await run(process.execPath, [join(programs, `p${i}.mjs`)], { timeout: 50_000 })
    expect(stderr).toBe('')
    if (prints.length > 0) expect(stdout.split('\n').slice(0, -1)).toEqual(prints)
  })

  test('each page has one', () => {
    expect(pages.filter(([, name]) => !examples.some(({ where }) => where.startsWith(`${name}:`)))).toEqual([])
  })
})
