// The driver's contract with a core: one input at a time, effects before the next step, wake-ups,
// batches closed at the end of a turn, captures, health, and the stop at the first broken
// invariant. Time is the test's.
import { InvariantError, type Clock, type CommonEffect, type CommonInput } from '@coppice/protocol'
import { NodeDriver, type DrivenCore } from '@coppice/protocol/internal/helpers'
import { systemLoop } from '@coppice/runtime/server'
import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'

type Message = { readonly text: string }
type Input =
  | CommonInput<Message, Message>
  | { readonly kind: 'flush' }
  | { readonly kind: 'apply' }
  | { readonly kind: 'capture' }
  | { readonly kind: 'health'; readonly sleptMs: number }
type Effect = CommonEffect<Message, Message, string> | { readonly kind: 'reload' }

class TestClock implements Clock {
  time = 0
  timers: { at: number; run: () => void }[] = []
  ends: (() => void)[] = []
  now = () => this.time
  after(delayMs: number, run: () => void) {
    const timer = { at: this.time + delayMs, run }
    this.timers.push(timer)
    return () => void (this.timers = this.timers.filter((each) => each !== timer))
  }
  endOfTurn(run: () => void) {
    this.ends.push(run)
  }
  endTurn() {
    for (const run of this.ends.splice(0)) run()
  }
  /** The turn ends, time passes, and due timers run. */
  advance(ms: number) {
    this.endTurn()
    this.time += ms
    const due = this.timers.filter((each) => each.at <= this.time)
    this.timers = this.timers.filter((each) => each.at > this.time)
    for (const { run } of due) run()
  }
}

class TestCore implements DrivenCore<Input, Effect> {
  wakeAt = Infinity
  wantsFlush = false
  wantsApply = false
  wantsCapture = false
  resting = false
  idle = false
  readonly inputs: string[] = []
  answer: (input: Input) => Effect[] = () => []
  step(now: number, input: Input): Effect[] {
    this.inputs.push(`${now} ${input.kind}${input.kind === 'written' ? ` ${input.token}` : ''}`)
    return this.answer(input)
  }
}

function setUp(options: { health?: boolean; pulsed?: boolean } = {}) {
  const clock = new TestClock()
  const core = new TestCore()
  const done: string[] = []
  const hook: { during: (what: string) => void } = { during: () => undefined }
  const note = (what: string) => {
    done.push(what)
    hook.during(what)
  }
  const completions: (() => void)[] = []
  const driver: NodeDriver<Input, Effect> = new NodeDriver<Input, Effect>({
    core,
    clock,
    loop: systemLoop,
    wire: {
      setAddress: (id, address) => note(`address ${id} ${address}`),
      send: (to, message) => note(`send ${to} ${message.text}`),
      reply: (connection, message) => note(`reply ${connection} ${message.text}`),
    },
    write: (token, writes, durable) => {
      note(`write ${token} ${writes.join()}`)
      completions.push(durable)
    },
    other: (effect) => note(effect.kind),
    onHalt: (reason) => note(`halt ${reason.split('\n')[0]}`),
    onEvent: (name) => note(`event ${name}`),
    pulsed: options.pulsed,
    ...(options.health === true ? { health: (sleptMs) => ({ kind: 'health', sleptMs }) as const } : {}),
  })
  return { clock, core, done, hook, completions, driver }
}

const gone = (connection: number): Input => ({ kind: 'clientGone', connection })

test('effects are executed in order', () => {
  const { core, done, driver } = setUp()
  core.answer = () => [
    { kind: 'send', to: 'r2', message: { text: 'a' } },
    { kind: 'write', token: 4, writes: ['w'] },
    { kind: 'reply', connection: 1, message: { text: 'b' } },
    { kind: 'address', id: 'r3', address: 'h:1' },
    { kind: 'event', name: 'sealed', fields: {} },
    { kind: 'reload' },
  ]
  driver.input(gone(1))
  expect(done).toEqual(['send r2 a', 'write 4 w', 'reply 1 b', 'address r3 h:1', 'event sealed', 'reload'])
})

test('an input waits until all effects of the current step have been executed', () => {
  const { core, done, hook, driver } = setUp()
  core.answer = (input) => {
    if (input.kind !== 'tick') return [{ kind: 'reload' }, { kind: 'event', name: 'sealed', fields: {} }]
    return [
      { kind: 'event', name: 'started', fields: {} },
      { kind: 'event', name: 'stopping', fields: {} },
    ]
  }
  hook.during = (what) => {
    if (what !== 'event started') return
    driver.input(gone(1))
    driver.input(gone(2))
  }
  driver.input({ kind: 'tick' })
  expect(done).toEqual(['event started', 'event stopping', 'reload', 'event sealed', 'reload', 'event sealed'])
})

test('a completed write comes back as an input', () => {
  const { core, completions, driver } = setUp()
  core.answer = (input) => (input.kind === 'tick' ? [{ kind: 'write', token: 9, writes: [] }] : [])
  driver.input({ kind: 'tick' })
  completions[0]!()
  expect(core.inputs).toEqual(['0 tick', '0 written 9'])
})

test('a completed write of a replaced core is dropped', () => {
  const { core, completions, driver } = setUp()
  core.answer = () => [{ kind: 'write', token: 9, writes: [] }]
  driver.input({ kind: 'tick' })
  const next = new TestCore()
  driver.replaceCore(undefined)
  driver.input(gone(1))
  driver.replaceCore(next)
  completions[0]!()
  driver.input(gone(2))
  expect(next.inputs).toEqual(['0 clientGone'])
})

test('the queued inputs of a replaced core are dropped', () => {
  const { core, hook, driver } = setUp()
  const next = new TestCore()
  core.answer = () => [{ kind: 'reload' }]
  hook.during = () => {
    driver.input(gone(1))
    driver.replaceCore(next)
    driver.input(gone(2))
  }
  driver.input({ kind: 'tick' })
  expect(next.inputs).toEqual(['0 clientGone'])
})

test('a tick comes at the wake-up time, and not before', () => {
  const { clock, core, driver } = setUp()
  core.wakeAt = 50
  driver.input(gone(1))
  core.answer = (input) => {
    if (input.kind === 'tick') core.wakeAt = Infinity
    return []
  }
  clock.advance(49.5)
  expect(core.inputs).toEqual(['0 clientGone'])
  clock.advance(1)
  expect(core.inputs).toEqual(['0 clientGone', '50.5 tick'])
  clock.advance(1_000)
  expect(core.inputs).toHaveLength(2)
})

test('a tick follows the wake-up time when that moves', () => {
  const { clock, core, driver } = setUp()
  core.wakeAt = 50
  driver.input(gone(1))
  core.wakeAt = 80
  driver.input(gone(1))
  core.inputs.length = 0
  clock.advance(60)
  expect(core.inputs).toEqual([])
  core.wakeAt = 70
  driver.input(gone(1))
  clock.advance(10)
  expect(core.inputs).toEqual(['60 clientGone', '70 tick'])
})

test('the driver reads the wake-up time once per turn, however many inputs the turn has', () => {
  const { clock, core, driver } = setUp()
  let reads = 0
  Object.defineProperty(core, 'wakeAt', { get: () => (reads++, 50) })
  for (let i = 0; i < 100; i++) driver.input(gone(i))
  clock.endTurn()
  expect(reads).toBe(1)
  expect(clock.timers.map(({ at }) => at)).toEqual([50])
})

test('flush comes once, at the end of the turn', () => {
  const { clock, core, driver } = setUp()
  core.wantsFlush = true
  driver.input(gone(1))
  driver.input(gone(2))
  core.answer = (input) => {
    if (input.kind === 'flush') core.wantsFlush = false
    return []
  }
  expect(core.inputs).not.toContain('0 flush')
  clock.endTurn()
  clock.endTurn()
  expect(core.inputs.filter((each) => each === '0 flush')).toHaveLength(1)
})

test('apply comes once, after the messages of the turn have been sent', async () => {
  const { clock, core, driver } = setUp()
  core.answer = (input) => {
    core.wantsApply = input.kind !== 'apply'
    return []
  }
  driver.input(gone(1))
  driver.input(gone(2))
  clock.endTurn()
  expect(core.inputs).not.toContain('0 apply')
  await turn()
  await turn()
  expect(core.inputs.filter((each) => each === '0 apply')).toHaveLength(1)
})

test('apply waits for a flush, but is not starved by later ones', async () => {
  const { clock, core, driver } = setUp()
  core.answer = (input) => {
    core.wantsApply = input.kind !== 'apply'
    core.wantsFlush = input.kind !== 'flush'
    return []
  }
  driver.input(gone(1))
  await turn()
  expect(core.inputs).toEqual(['0 clientGone'])
  // Whatever else comes in each turn: once its batches are closed it is the time to apply.
  for (let i = 0; i < 5; i++) {
    driver.input(gone(2))
    clock.endTurn()
    await turn()
  }
  expect(core.inputs.filter((each) => each === '0 apply').length).toBeGreaterThanOrEqual(5)
})

test('a new core gets no apply that its predecessor asked for', async () => {
  const { clock, core, driver } = setUp()
  core.wantsApply = true
  driver.input(gone(1))
  clock.endTurn()
  const next = new TestCore()
  driver.replaceCore(next)
  await turn()
  await turn()
  expect(core.inputs).toEqual(['0 clientGone'])
  expect(next.inputs).toEqual([])
  next.wantsApply = true
  next.answer = (input) => {
    next.wantsApply = input.kind !== 'apply'
    return []
  }
  driver.input(gone(2))
  clock.endTurn()
  await turn()
  expect(next.inputs).toEqual(['0 clientGone', '0 apply'])
})

test('a capture continues in every idle turn, and every 10 ms under load', () => {
  const { clock, core, driver } = setUp()
  core.wantsCapture = true
  driver.input(gone(1))
  clock.endTurn()
  clock.endTurn()
  expect(core.inputs.filter((each) => each.endsWith('capture'))).toHaveLength(2)
  // Busy turns: a piece only every so often.
  for (let turn = 0; turn < 20; turn++) {
    clock.time++
    driver.input(gone(1))
    clock.endTurn()
  }
  const captures = core.inputs.filter((each) => each.endsWith('capture')).length
  expect(captures).toBe(4)
})

test('the core learns of a stall before any other input', () => {
  const { clock, core, driver } = setUp({ health: true })
  clock.advance(100)
  expect(core.inputs).toEqual(['100 health'])
  // The timer is late as well: the input is handled first by the loop, but health is told before
  // it.
  clock.time += 700
  driver.input(gone(1))
  expect(core.inputs).toEqual(['100 health', '800 health', '800 clientGone'])
})

test('a broken invariant halts the driver once, and the core gets no more input', () => {
  const { clock, core, done, driver } = setUp()
  core.answer = () => {
    throw new InvariantError('two primaries')
  }
  core.wakeAt = 10
  driver.input(gone(1))
  driver.input(gone(2))
  clock.advance(100)
  expect(done).toEqual(['halt InvariantError: two primaries'])
  expect(core.inputs).toHaveLength(1)
})

test('the effects after a halt are not executed', () => {
  const { core, done, driver } = setUp()
  core.answer = () => [{ kind: 'halt', reason: 'disk' }, { kind: 'reload' }]
  driver.input(gone(1))
  driver.input(gone(2))
  expect(done).toEqual(['halt disk'])
})

test('a suspended core gets no input until it is resumed', async () => {
  const { clock, core, completions, driver } = setUp({ health: true })
  core.wakeAt = 50
  core.answer = (input) => (input.kind === 'clientGone' ? [{ kind: 'write', token: 7, writes: ['w'] }] : [])
  driver.input(gone(1))
  core.wantsFlush = true
  core.wantsApply = true
  driver.input(gone(2))
  driver.suspend()
  driver.input(gone(3))
  completions[0]!()
  clock.endTurn()
  await turn()
  for (let i = 0; i < 5; i++) clock.advance(100)
  expect(core.inputs).toEqual(['0 clientGone', '0 clientGone'])
  core.wantsFlush = false
  core.wantsApply = false
  driver.resume()
  // The stall first, then what waited, in its order; the timer that passed by is set again.
  expect(core.inputs.slice(2)).toEqual(['500 health', '500 clientGone', '500 written 7'])
  clock.advance(1)
  expect(core.inputs.at(-1)).toBe('501 tick')
})

test('health checks continue every 100 ms after a short suspension', () => {
  const { clock, core, driver } = setUp({ health: true })
  driver.suspend()
  driver.resume()
  driver.resume()
  clock.advance(100)
  clock.advance(100)
  expect(core.inputs).toEqual(['100 health', '200 health'])
})

test('a driver that was stopped while suspended does not resume', () => {
  const { core, driver } = setUp()
  driver.suspend()
  driver.input(gone(1))
  driver.stop()
  driver.resume()
  expect(core.inputs).toEqual([])
})

test('a core on the shared timer gets its own timer only if it is due soon', () => {
  const { clock, core, driver } = setUp({ health: true, pulsed: true })
  core.wakeAt = 60
  driver.input({ kind: 'tick' })
  expect(clock.timers).toEqual([])
  clock.time = 100
  core.answer = () => {
    core.wakeAt = 110
    return []
  }
  driver.onPulse()
  expect(core.inputs).toEqual(['0 tick', '100 tick'])
  core.answer = () => []
  clock.advance(10)
  expect(core.inputs.at(-1)).toBe('110 tick')
  driver.stop()
})

test('a core on the shared timer gets health once a second, and at once after a stall', () => {
  const { clock, core, driver } = setUp({ health: true, pulsed: true })
  for (let i = 0; i < 20; i++) {
    clock.time += 100
    driver.onPulse()
  }
  expect(core.inputs).toEqual(['1000 health', '2000 health'])
  clock.time += 500
  driver.onPulse()
  expect(core.inputs.at(-1)).toBe('2500 health')
  driver.lookNow()
  expect(core.inputs).toHaveLength(4)
  driver.stop()
})

test('a quiescent core gets no health checks, and the gap does not count as a stall', () => {
  const { clock, core, driver } = setUp({ health: true, pulsed: true })
  core.resting = true
  core.wakeAt = 60_000
  driver.input({ kind: 'tick' })
  clock.advance(59_000)
  expect(core.inputs).toEqual(['0 tick'])
  core.resting = false
  driver.input(gone(1))
  expect(core.inputs).toEqual(['0 tick', '59000 clientGone'])
  for (let i = 0; i < 10; i++) {
    clock.time += 100
    driver.onPulse()
  }
  expect(core.inputs).toContain('60000 health')
  driver.stop()
})

test('an idle core that is woken only by its inputs gets a health check about once a second', () => {
  const { clock, core, driver } = setUp({ health: true })
  core.idle = true
  for (let i = 0; i < 10; i++) {
    driver.input({ kind: 'tick' })
    clock.advance(300)
  }
  expect(core.inputs.filter((input) => input.endsWith('health'))).toEqual(['300 health', '1500 health', '2700 health'])
  driver.stop()
})

test.each([
  { wakeAt: Infinity, first: 'look', stalls: [] },
  { wakeAt: 60_000, first: 'look', stalls: [] },
  { wakeAt: 30_000, first: 'timer', stalls: [] },
  { wakeAt: 20_000, first: 'look', stalls: [10_000] },
  { wakeAt: 20_000, first: 'timer', stalls: [10_000] },
  { wakeAt: 20_000, first: 'input', stalls: [10_000] },
])(
  'a quiescent core that is due at $wakeAt ms and gets a $first at 30000 ms has stalled for $stalls ms',
  ({ wakeAt, first, stalls }) => {
    const { clock, core, driver } = setUp({ health: true, pulsed: true })
    Object.assign(core, { resting: true, wakeAt })
    driver.input(gone(1))
    clock.endTurn()
    const seen: number[] = []
    core.answer = (input) => {
      if (input.kind === 'health' && input.sleptMs > 0) seen.push(input.sleptMs)
      return []
    }
    clock.time = 30_000
    if (first === 'look') driver.lookNow()
    else if (first === 'timer') clock.advance(0)
    else driver.input(gone(1))
    driver.stop()
    expect(seen).toEqual(stalls)
  },
)
