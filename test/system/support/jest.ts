// Tests that a user might write for Jest, and a way to run them in a project.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { type ForeignProject, REPOSITORY, type RunInProject } from './foreign-project.ts'

export const JEST_VERSION = '30.5.2'

/** The test that the manual prints. It is CommonJS. */
export const MANUAL_TEST = /^```javascript\n([^]*?)^```$/m.exec(
  readFileSync(join(REPOSITORY, 'docs/guide/testing.md'), 'utf8'),
)![1]!

/** Jest gives each test file its own globals, so values from Node and from the test differ in their classes. */
export const BROAD_TEST = `const { mkdtempSync } = require('node:fs')
const { connect, CoppiceError } = require('coppice')
const { startEmbedded } = require('coppice/embedded')
const { command, defineMachine, MachineError } = require('coppice/machine')
const { edit, latest } = require('coppice/mergeable')

test('a cluster with files and sockets fails over, and opens its data again', async () => {
  const storage = mkdtempSync('data-')
  const bytes = Buffer.alloc(100_000, 7)
  const first = await startEmbedded({ storage, listen: true })
  const db = await connect(first.url)
  await db.kv.put('large', bytes)
  await first.crash((await first.status()).primary ?? '')
  await db.withLock('job', (lock) => lock.kv.put('done', 'yes'))
  await expect(db.kv.put('k'.repeat(5_000), '')).rejects.toBeInstanceOf(CoppiceError)
  expect((await fetch(first.url.replace('coppice:', 'http:'))).status).toBe(200)
  await db.close()
  await first.close()
  const second = await startEmbedded({ storage })
  const again = await second.connect()
  expect(await again.kv.getMany(['done', 'large'])).toEqual(['yes', bytes.toString()])
  await second.close()
})

test('a state machine runs under fake timers', async () => {
  jest.useFakeTimers()
  const add = command((state) => {
    if (state.seats.size > 0) throw new Error('sold out')
    return { seats: state.seats.add('a1').size }
  })
  const machine = defineMachine({ name: 'seats', version: 1, initial: () => ({ seats: new Set() }), commands: { add } })
  const cluster = await startEmbedded({ machine })
  const seats = (await cluster.connect()).machine(machine)
  expect(await seats.add()).toStrictEqual({ seats: 1 })
  await expect(seats.add()).rejects.toBeInstanceOf(MachineError)
  await cluster.close()
  jest.useRealTimers()
})

test('the values that Node creates are data too', async () => {
  const order = { lines: [{ sku: 'a' }], stock: new Map([['a', new Set([1])]]), at: new Date(5) }
  const anything = { '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value }) } }
  const keep = command(anything, (state, input) => {
    state.current = input
    state.history.push(structuredClone(state.current))
    return state.history
  })
  const initial = () => structuredClone({ history: [] })
  const machine = defineMachine({ name: 'orders', version: 1, initial, commands: { keep } })
  const cluster = await startEmbedded({ replicas: 1, groups: { orders: machine } })
  const orders = (await cluster.connect({ group: 'orders' })).machine(machine)
  expect(await orders.keep(order)).toStrictEqual([order])
  expect(await orders.keep({ fetched: structuredClone(order) })).toStrictEqual([order, { fetched: order }])

  const { kv } = await cluster.connect()
  await kv.putMany(await Response.json([{ key: 'a', value: '1' }]).json())
  expect(await kv.deleteMany(structuredClone(['a']))).toMatchObject({ deleted: 1 })
  await expect(kv.json().put('b', structuredClone(new Date(NaN)))).rejects.toThrow('an invalid Date')
  await cluster.close()

  const type = latest()
  const stamps = { by: 'ada', fresh: () => 'ada:1' }
  const edited = edit(type, type.empty, stamps, (draft) => draft.set(structuredClone(order.lines)))
  expect(type.view(edited)).toEqual(order.lines)
})
`

export const withImports = (code: string): string =>
  code.replace(/^const (.*) = require\((.*)\)$/gm, 'import $1 from $2')

/** Runs a command that starts Jest, and expects this many tests to pass, and the process to end by itself. */
export async function expectPasses(
  project: ForeignProject,
  count: number,
  args: readonly string[],
  options?: RunInProject,
): Promise<void> {
  // A busy host may exceed Jest's limit of 5 s.
  const more = ['--testTimeout=120000', '--runInBand', `--cacheDirectory=${join(project.dir, 'node_modules/.cache')}`]
  const { code, err } = await project.run([...args, ...more], { ms: 300_000, ...options })
  expect(code, err).toBe(0)
  expect(err).toMatch(new RegExp(`^Tests: +${count} passed, ${count} total$`, 'm'))
}
