// A machine that gets a new version while its group serves.
import { startEmbedded } from '@coppice/embedded'
import { command, defineMachine, query } from '@coppice/machine'
import { nodeBytes } from '@coppice/runtime'
import { expect, test } from 'vitest'
import { hosted } from '../../support/hosted.ts'

interface First {
  count: number
}
interface Second {
  counts: number[]
}

const first = defineMachine({
  name: 'counter',
  version: 1,
  initial: (): First => ({ count: 0 }),
  commands: { add: command((s: First) => ++s.count) },
  queries: { total: query((s: First) => s.count) },
})

const secondAs = (upgrade: (old: First) => Second) =>
  defineMachine(
    {
      name: 'counter',
      version: 2,
      initial: (): Second => ({ counts: [] }),
      commands: { add: command((s: Second) => s.counts.push(1)), addTen: command((s: Second) => s.counts.push(10)) },
      queries: { total: query((s: Second) => s.counts.reduce((sum, each) => sum + each, 0)) },
      upgrade: { 2: upgrade },
    },
    first,
  )

/** All replicas but the last get `second`, one after the other; then the last one. */
async function upgraded(second: ReturnType<typeof secondAs>) {
  let program: typeof first | typeof second = first
  const events: string[] = []
  const cluster = await startEmbedded({
    machine: (bytes, report) => program(bytes, report),
    onLog: ({ text }) => events.push(text),
  })
  const clerk = await cluster.clerk()
  const calls = second.calls(clerk)
  for (let i = 0; i < 5; i++) await calls.add()
  program = second
  for (const id of ['r1', 'r2']) {
    await cluster.crash(id)
    await cluster.restart(id)
    await calls.add()
  }
  await expect(calls.addTen()).rejects.toMatchObject({ message: expect.stringContaining('counter/1 has no command') })
  await cluster.crash('r3')
  await cluster.restart('r3')
  return { cluster, clerk, calls, events }
}

test('a new version runs once all replicas have it, and keeps the state', async () => {
  const { cluster, clerk, calls } = await upgraded(secondAs(({ count }) => ({ counts: [count] })))
  let sum = 7
  // The group changes its version by itself, while calls go on.
  for (;;) {
    await calls.add()
    sum++
    const done = await calls.addTen().catch(() => undefined)
    if (done !== undefined) break
  }
  expect(await calls.total()).toBe(sum + 10)
  await clerk.close()
  await cluster.close()
})

test('the digest of a machine that a program hosts follows the text of its functions', () => {
  const digestWith = (step: (old: First) => Second) => secondAs(step)(nodeBytes).supervision!.code!()!.digest
  const digest = digestWith(() => ({ counts: [10] }))
  expect(digestWith(() => ({ counts: [10] }))).toBe(digest)
  expect(digestWith(() => ({ counts: [100] }))).not.toBe(digest)
})

test('an upgrade that throws leaves the group unchanged', async () => {
  const { cluster, clerk, calls, events } = await upgraded(
    secondAs((old) => {
      old.count = -1
      throw new Error('planted')
    }),
  )
  while (!events.some((text) => text.includes('planted'))) await calls.add()
  const before = await first.calls(clerk).total()
  expect(before).toBeGreaterThanOrEqual(7)
  expect(await calls.add()).toBe(before + 1)
  await clerk.close()
  await cluster.close()
})

test.each([
  ['in log format 6', { logFormat: 6 }],
  ['without a replica', {}],
])('%s, a failed upgrade is reported until a later version repairs it', (_name, start) => {
  const version = (number: number, upgrade: object, before?: typeof first) =>
    defineMachine(
      {
        name: 'counter',
        version: number,
        initial: () => ({ steps: [] as number[] }),
        commands: { add: command((s: { steps: number[] }) => s.steps.push(number)) },
        upgrade: upgrade as never,
      },
      before,
    )
  const step = (number: number) => (s: { steps: number[] }) => void s.steps.push(-number)
  const one = version(1, {})
  const two = version(
    2,
    {
      2: () => {
        throw new Error('a slip')
      },
    },
    one as never,
  )
  // This one is behind the step that has failed, but does not mend it.
  const three = version(3, { 3: step(3) }, two as never)
  const four = version(4, { 2: step(2), 3: step(3), 4: step(4) }, three as never)
  const there = hosted(four, start)
  there.do('add', undefined)
  for (const title of ['counter/2', 'counter/3']) {
    there.use(title)
    expect(there.problem).toBe(`the upgrade to ${title} has failed, and the group goes on with counter/1`)
    there.do('add', undefined)
  }
  there.use('counter/4')
  expect(there.problem).toBeUndefined()
  there.do('add', undefined)
  expect(there.state).toEqual({ steps: [1, 1, 1, -2, -3, -4, 4] })
})

test('a timer stops when an upgrade has removed its command', () => {
  const before = defineMachine({
    name: 'clock',
    version: 1,
    initial: () => ({ ticks: 0 }),
    commands: {
      start: command((_: object, __, context) => void context.every(1_000, 'tick')),
      tick: command((s: { ticks: number }) => void s.ticks++),
    },
  })
  const after = defineMachine(
    { name: 'clock', version: 2, initial: () => ({ ticks: 0 }), commands: { stop: command(() => undefined) } },
    before,
  )
  const there = hosted(after)
  there.do('start', undefined)
  there.tick(1_000)
  expect(there.state).toEqual({ ticks: 1 })
  there.use('clock/2')
  there.tick(1_000)
  expect(there.dueAt).toBe(Infinity)
})
