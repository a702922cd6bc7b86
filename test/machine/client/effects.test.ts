// Real workers in processes that crash and restart, in virtual time.
import { command, defineMachine, type EffectContext, type EffectOptions } from '@coppice/machine'
import { Writer } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { EffectWorker } from '../../../packages/machine/src/client/effects.ts'
import { WorkerGate } from '../../../packages/machine/src/client/worker-gate.ts'
import { encodeCall } from '../../../packages/machine/src/core/wire.ts'
import { rounds } from '../../kit/rounds.mjs'
import { World } from '../../vkv/support/memory-clerk.ts'
import { newPair } from '../support/pair.ts'

const MINUTE = 60_000
const job = z.object({ name: z.string(), ms: z.number(), isFatal: z.boolean(), failures: z.number() })
type Job = z.infer<typeof job>
const PLAIN: Job = { name: 'a', ms: 1_000, isFatal: false, failures: 0 }

const { versions } = defineMachine({
  name: 'jobs',
  version: 1,
  initial: () => ({}),
  commands: {
    add: command(z.array(job), (_, jobs, context) => jobs.forEach(({ name }, i) => context.emit(name, i))),
    addOne: command(
      z.object({ name: z.string(), i: z.number() }),
      (_, { name, i }, context) => void context.emit(name, i),
    ),
  },
})

function setUp(world: World, jobs: readonly Job[], options: EffectOptions = {}) {
  const { primary, log, call, ask } = newPair(versions)
  call('add', jobs)
  const newRun = (job: Job) => ({
    job,
    signals: [] as EffectContext['signal'][],
    failures: 0,
    isDone: false,
    addedAt: world.now,
    waitedMs: Infinity,
  })
  const runs = jobs.map(newRun)
  const apply = (operation: Uint8Array): Uint8Array => {
    const out = new Writer()
    primary.apply(++log.index, Math.floor(world.now), operation, 0, operation.length, out, { change() {} })
    primary.supervision.outcomes!.take()
    return out.view()
  }
  /** The watches of the workers. */
  const watches: (() => void)[] = []
  const add = (job: Job) => {
    apply(encodeCall('addOne', { name: job.name, i: runs.length }, 0, nodeBytes))
    for (const notify of watches) notify()
    return runs[runs.push(newRun(job)) - 1]!
  }
  /** Starts a process with one worker for each name of an effect. Returns the function that kills and restarts it. */
  const start = (names = ['a', 'b'], restarts = true): (() => void) => {
    const clerk = world.client()
    const sleep = (ms: number) => new Promise<void>((resolve) => clerk.clock.after(ms, resolve))
    clerk.submit = async (operation) => {
      await sleep(5 * world.random())
      const reply = apply(operation)
      await sleep(5 * world.random())
      return reply
    }
    clerk.watch = (_, handler) => {
      watches.push(() => void clerk.clock.after(1, () => handler.changes([], 0)))
      return { close() {}, consumed() {} }
    }
    const kill = () => (clerk.crash(), void (restarts && world.after(500, () => start(names))))
    const handle = async (i: number, { signal }: EffectContext) => {
      const run = runs[i]!
      const { ms, isFatal, failures } = run.job
      if (run.signals.push(signal) === 1) run.waitedMs = world.now - run.addedAt
      await sleep(ms)
      if (isFatal) return kill()
      if (run.failures++ < failures) throw new Error('try again')
      run.isDone = true
    }
    const [ports, gate] = [{ clerk, bytes: nodeBytes, digest: String, wallMs: () => 0 }, new WorkerGate()]
    for (const name of names) void new EffectWorker(ports, 'jobs', { [name]: handle }, { ...options, gate })
    return kill
  }
  const pending = (): { input: number; state: string }[] => ask('$pending')
  return { runs, start, pending, add }
}

test('exactly the effects that kill their process become dead, and the others keep all their attempts', async () => {
  for (let seed = 1; seed <= rounds(20, 1_000); seed++) {
    const world = new World(seed)
    const pick = <const T>(...list: T[]): T => list[Math.floor(world.random() * list.length)]!
    const tries = pick(1, 2, 3)
    const jobs = Array.from({ length: 12 }, () => ({
      name: pick('a', 'b'),
      ms: pick(1, 500, 1_000, 4_000, 50_000),
      isFatal: world.random() < 0.2,
      failures: pick(0, tries - 1),
    }))
    const { runs, start, pending } = setUp(world, jobs, { tries, concurrency: pick(1, 3, 10) })
    for (let processes = pick(1, 2); processes > 0; processes--) start()
    while (world.now < 60 * MINUTE && pending().some(({ state }) => state !== 'dead')) await world.pass(MINUTE)
    const states = runs.map(({ isDone }, i) => pending().find(({ input }) => input === i)?.state ?? isDone)
    expect(states, `seed ${seed}`).toEqual(jobs.map(({ isFatal }) => (isFatal ? 'dead' : true)))
  }
})

test('an effect that kills its process at once does so as often as it has attempts', async () => {
  const world = new World(1)
  const { runs, start } = setUp(world, [{ ...PLAIN, ms: 1, isFatal: true }, PLAIN], { tries: 3 })
  start()
  await world.pass(10 * MINUTE)
  expect(runs.map(({ signals }) => signals.length)).toEqual([3, 3])
})

test('long effects run side by side again soon after their process was killed', async () => {
  const world = new World(1)
  const { runs, start } = setUp(world, Array(10).fill({ ...PLAIN, ms: 30 * MINUTE }), { tries: 2 })
  world.after(1_000, start())
  await world.pass(1.5 * MINUTE)
  expect(runs.map(({ signals }) => signals.length)).toEqual(Array(10).fill(2))
})

test.each([1, 2])('busy processes go on with new effects after %i losses of ten others', async (losses) => {
  const world = new World(losses)
  const { runs, start, add, pending } = setUp(world, Array(10).fill({ ...PLAIN, ms: 5_000 }))
  for (let loss = 1; loss <= losses; loss++) {
    const kill = start(['a'], false)
    while (runs.some(({ signals }) => signals.length < loss)) await world.pass(500)
    kill()
  }
  for (const name of ['x', 'y', 'z']) {
    add({ ...PLAIN, name, ms: 60 * MINUTE })
    start(['a', name])
  }
  const mails = []
  for (let i = 0; i < 100; i++) {
    mails.push(add({ ...PLAIN, ms: 10 }))
    await world.pass(1_000)
  }
  expect(pending().map(({ input }) => input)).toEqual([10, 11, 12])
  expect(Math.max(...mails.map(({ waitedMs }) => waitedMs))).toBeLessThan(500)
})

test('an idle process takes over the isolation of an effect from a busy one', async () => {
  const world = new World(1)
  const { runs, start, add, pending } = setUp(world, [{ ...PLAIN, isFatal: true }], { tries: 1 })
  for (let loss = 1; loss <= 2; loss++) {
    start(['a'], false)
    while (runs[0]!.signals.length < loss) await world.pass(500)
  }
  add({ ...PLAIN, name: 'x', ms: 60 * MINUTE })
  start(['x', 'a'])
  await world.pass(40_000)
  start(['a'], false)
  await world.pass(2 * MINUTE)
  expect(runs.map(({ signals }) => signals.length)).toEqual([3, 1])
  expect(pending().find(({ input }) => input === 0)?.state).toBe('dead')
})

test('without a timeout, a handler gets its signal after an hour, and does not start again while it runs', async () => {
  const world = new World(1)
  const { runs, start, pending } = setUp(world, [{ ...PLAIN, ms: 70 * MINUTE }])
  start()
  start()
  const reasons = () => runs[0]!.signals.map(({ reason }) => reason?.code)
  await world.pass(59 * MINUTE)
  expect(reasons()).toEqual([undefined])
  await world.pass(12 * MINUTE)
  expect([reasons(), pending()]).toEqual([['TIMEOUT'], []])
})
