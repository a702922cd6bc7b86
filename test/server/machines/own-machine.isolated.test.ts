// Only a change to the user's own code counts as a change of a state machine.
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { brotliDecompressSync } from 'node:zlib'
import { nodeBytes } from '@coppice/runtime'
import { describe, expect, onTestFinished, test } from 'vitest'
import { loadMachine } from '../../../packages/server/src/machines/own-machine.ts'

const inRepository = (path: string) => fileURLToPath(new URL(`../../../${path}`, import.meta.url))
const FIXTURES = inRepository('test/released/machine-bundles')
const RELEASED = brotliDecompressSync(fs.readFileSync(join(FIXTURES, 'seats-1.7b201c16.mjs.br'))).toString()
const REFUSAL = 'seats/1 has changed since this server last ran it'
const idIn = (message: string) => /--accept-machine-change (\S+)/.exec(message)![1]!
const dependenciesIn = (warnings: readonly string[]) =>
  warnings.flatMap((warning) => /first ran it: (.+?)\. /.exec(warning)![1]!.split(', '))

/** A data directory in which seats/1 has run, and the application, in a directory that it has never been in. */
async function installation(storedBy: string) {
  const root = fs.mkdtempSync(join(tmpdir(), 'coppice-bundle-'))
  onTestFinished(() => fs.rmSync(root, { recursive: true, force: true }))
  // Vitest transforms every module outside node_modules, which takes seconds for a bundle.
  const data = join(root, 'node_modules', 'data')
  const [first, app, stored] = [join(root, 'first'), join(root, 'second'), join(data, 'machine', 'seats-1.mjs')]
  fs.cpSync(join(FIXTURES, 'app'), first, { recursive: true })
  fs.mkdirSync(join(first, 'node_modules/limits'), { recursive: true })
  fs.writeFileSync(join(first, 'node_modules/limits/index.js'), 'export const clamp = (n, most) => Math.min(n, most)')
  for (const name of ['@coppice', 'zod'])
    fs.symlinkSync(inRepository(`node_modules/${name}`), join(first, 'node_modules', name))
  fs.mkdirSync(join(data, 'machine'), { recursive: true })
  if (storedBy === '0.2.0') fs.writeFileSync(stored, RELEASED)
  else await loadMachine(join(first, 'seats.mjs'), data)
  fs.renameSync(first, app)
  const warnings: string[] = []
  const warn = (message: string) => void warnings.push(message)
  return {
    app,
    warnings,
    stored: () => fs.readFileSync(stored, 'utf8'),
    load: (...acceptedChanges: string[]) => loadMachine(join(app, 'seats.mjs'), data, { warn, acceptedChanges }),
    edit(file: string, from: string, to: string) {
      const text = fs.readFileSync(join(app, file), 'utf8')
      expect(text).toContain(from)
      fs.writeFileSync(join(app, file), text.replaceAll(from, to))
    },
  }
}

test("the digest of a module follows the user's files, and not their place, line endings or libraries", async () => {
  const [one, other] = [await installation('this release'), await installation('0.2.0')]
  const digestIn = async ({ load }: typeof one, ...accepted: string[]) =>
    (await load(...accepted))(nodeBytes, expect.fail).supervision!.code!()!.digest
  other.edit('seats.mjs', '\n', '\r\n')
  other.edit('node_modules/limits/index.js', 'Math.min(n, most)', 'n < most ? n : most')
  const digest = await digestIn(one)
  expect(await digestIn(other)).toBe(digest)
  one.edit('prices.cjs', '* 12', '* 13')
  expect(await digestIn(one, idIn(await one.load().then(String, (error) => error.message)))).not.toBe(digest)
}, 120_000)

describe.each(['0.2.0', 'this release'])('a bundle stored by %s', { timeout: 120_000 }, (storedBy) => {
  /** The stored bundle of 0.2.0 has an older version of zod. */
  const outdated = storedBy === '0.2.0' ? ['zod'] : []

  test('is unchanged after a move, new comments and new line endings', async () => {
    const { load, edit, stored, warnings } = await installation(storedBy)
    const before = stored()
    await load()
    edit('seats.mjs', '\n', ' // reviewed\r\n')
    await load()
    expect(dependenciesIn(warnings)).toEqual([...outdated, ...outdated])
    expect(stored()).toBe(before)
  })

  test('is unchanged under a Coppice that has other code and other names', async () => {
    const { app, load, warnings } = await installation(storedBy)
    const machine = join(app, 'node_modules/@coppice/machine')
    fs.rmSync(join(app, 'node_modules/@coppice'))
    fs.mkdirSync(machine, { recursive: true })
    // This turns `defineMachine` into `defineMachine2`, in a bundle that declares nothing under the original name.
    const undeclared = 'globalThis.absent = typeof defineMachine'
    fs.writeFileSync(
      join(machine, 'index.js'),
      `export * from ${JSON.stringify(inRepository('packages/machine/src/index.ts'))}
       var seats, clamp, state, n, format, command; globalThis.later = () => [seats, clamp, state, n, format, command]
       ${undeclared}`,
    )
    await load()
    expect(dependenciesIn(warnings)).toEqual(outdated)
  })

  test('is changed by any edit that can alter a result, until that edit is accepted', async () => {
    const { load, edit } = await installation(storedBy)
    for (const [file, from, to] of [
      ['seats.mjs', 'v1 %d', 'v2 %d'],
      ['seats.mjs', 'priceOf(bytes)', 'priceOf(n)'],
      ['prices.cjs', '* 12', '* 13'],
    ] as const) {
      edit(file, from, to)
      await expect(load()).rejects.toThrow(REFUSAL)
      edit(file, to, from)
    }
    edit('seats.mjs', 'guard = 10', 'guard = 11')
    const id = idIn(await load().then(String, (error) => error.message))
    await load(id)
    await load()
    edit('seats.mjs', 'guard = 11', 'guard = 12')
    await expect(load(id)).rejects.toThrow(REFUSAL)
  })

  test('gives a warning that names a changed dependency', async () => {
    const { load, edit, warnings } = await installation(storedBy)
    edit('node_modules/limits/index.js', 'Math.min(n, most)', 'n < most ? n : most')
    await load()
    expect(dependenciesIn(warnings)).toEqual(['limits', ...outdated])
    await load(idIn(warnings[0]!))
    warnings.length = 0
    await load()
    expect(warnings).toEqual([])
  })
})
