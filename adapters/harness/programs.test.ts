// Compiles each program of the adapters' READMEs and of docs/jobs with strict types, and runs it on the suites'
// cluster. `console.log(…) // text` states what a program must print.
import { execFile } from 'node:child_process'
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { examplesOf, relocated } from '../../test/process/support/readme.js'

const adapters = join(import.meta.dirname, '..')
const root = join(adapters, '..')
// Inside adapters/, so that the programs can import the libraries.
const programs = join(adapters, 'programs')
const run = promisify(execFile)

const jobs = join(root, 'docs', 'jobs')
const names = readdirSync(adapters, { withFileTypes: true }).filter(
  (entry) => entry.isDirectory() && !['harness', 'node_modules', 'programs'].includes(entry.name),
)
const pages = [
  ...names.map(({ name }) => [join(adapters, name, 'README.md'), name]),
  ...readdirSync(jobs).map((name) => [join(jobs, name), `jobs/${name}`]),
]
const examples = pages.flatMap(([file, name]) => examplesOf(file, name))

describe('programs of the manual', () => {
  beforeAll(async () => {
    rmSync(programs, { recursive: true, force: true })
    mkdirSync(programs)
    const addresses = process.env['COPPICE_URL'].replace('coppice://', '').split(',')
    for (const [i, { language, code }] of examples.entries())
      writeFileSync(join(programs, `p${i}.${language === 'ts' ? 'mts' : 'mjs'}`), await relocated(code, addresses))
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
  afterAll(() => rmSync(programs, { recursive: true, force: true }))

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
