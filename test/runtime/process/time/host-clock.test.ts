// What a machine's clocks tell together, with clocks that sleep, stand still and are set.
import { describe, expect, test } from 'vitest'
import { MachineClock } from '../../../../packages/runtime/src/process/time/host-clock.ts'

/** A machine whose clocks a test moves. */
class Machine {
  monotonic = 5_000
  wall = 1_700_000_000_000
  boot = 90_000
  reads = { monotonic: 0, wall: 0, boot: 0 }
  readonly clock: MachineClock

  constructor(hasBoot = true) {
    this.clock = new MachineClock({
      monotonic: () => (this.reads.monotonic++, this.monotonic),
      wall: () => (this.reads.wall++, Math.floor(this.wall)),
      boot: hasBoot ? () => (this.reads.boot++, Math.floor(this.boot / 10) * 10 + 0.5) : undefined,
    })
    for (let i = 0; i < 100; i++) this.pass(1.3)
    this.clock.latest()
  }

  pass(ms: number): void {
    this.monotonic += ms
    this.sleep(ms)
    this.clock.latest()
  }

  /** The whole machine sleeps: only its monotonic clock stands still. */
  sleep(ms: number): void {
    this.wall += ms
    this.boot += ms
  }
}

describe('MachineClock', () => {
  test('without clock jumps, the latest time equals the current time', () => {
    const machine = new Machine()
    for (let i = 0; i < 1_000; i++) {
      machine.pass(0.7)
      const behind = machine.clock.now() - machine.clock.latest()
      expect(behind).toBeGreaterThanOrEqual(0)
      expect(behind).toBeLessThanOrEqual(1)
    }
    expect(machine.clock.doubtMs).toBe(0)
  })

  test('within one millisecond of the wall clock, the latest time reads no other clock', () => {
    const machine = new Machine()
    machine.clock.latest()
    const before = { ...machine.reads }
    for (let i = 0; i < 10; i++) machine.clock.latest()
    expect(machine.reads).toEqual({ ...before, wall: before.wall + 10 })
  })

  test('the latest time includes a whole suspension of the host at the next call', () => {
    const machine = new Machine()
    const before = machine.clock.latest()
    machine.sleep(3_000)
    expect(machine.clock.latest() - before).toBeGreaterThanOrEqual(3_000 - 1)
    expect(machine.clock.latest() - before).toBeLessThan(3_100)
  })

  test('the current time includes only the certain part of a suspension', () => {
    const machine = new Machine()
    const before = machine.clock.now()
    machine.sleep(3_000)
    machine.clock.latest()
    const passed = machine.clock.now() - before
    expect(passed).toBeLessThanOrEqual(3_000)
    expect(passed).toBeGreaterThan(2_900)
    for (let i = 0; i < 100; i++) machine.pass(7.1)
    expect(machine.clock.now() - before).toBeLessThanOrEqual(3_710.001)
  })

  test('the uptime reveals a suspension that a wall clock step has hidden', () => {
    const machine = new Machine()
    const before = machine.clock.latest()
    machine.sleep(3_000)
    machine.wall -= 3_000
    machine.pass(60)
    expect(machine.clock.latest() - before).toBeGreaterThanOrEqual(3_060 - 1)
  })

  test.each([
    ['forward, as after a pause of the whole virtual machine', 2_000],
    ['back', -2_000],
  ])('a step of the wall clock counts for latest, but not for now: %s', (_, ms) => {
    const machine = new Machine()
    const [now, latest] = [machine.clock.now(), machine.clock.latest()]
    machine.wall += ms
    machine.pass(0.1)
    expect(machine.clock.latest() - latest).toBeGreaterThanOrEqual(2_000 - 1)
    expect(machine.clock.now() - now).toBeCloseTo(0.1)
    expect(machine.clock.doubtMs).toBeGreaterThanOrEqual(2_000 - 1)
  })

  test('without an uptime, the wall clock reveals a suspension', () => {
    const machine = new Machine(false)
    const before = machine.clock.latest()
    machine.sleep(800)
    expect(machine.clock.latest() - before).toBeGreaterThanOrEqual(800 - 1)
  })

  test('the latest time includes many short suspensions', () => {
    const machine = new Machine()
    const before = machine.clock.latest()
    for (let i = 0; i < 1_000; i++) {
      machine.sleep(0.9)
      machine.pass(0.1)
    }
    expect(machine.clock.latest() - before).toBeGreaterThanOrEqual(1_000 - 3)
  })

  test('the latest time follows the monotonic clock while the wall clock stands still', () => {
    let monotonic = 0
    const clock = new MachineClock({ monotonic: () => monotonic, wall: () => 1_700_000_000_000, boot: undefined })
    const before = clock.latest()
    for (monotonic = 0; monotonic < 1_000; monotonic += 10) clock.latest()
    expect(clock.latest() - before).toBeGreaterThanOrEqual(1_000)
  })

  test('onJump reports a suspension although nobody reads the clock', async () => {
    const machine = new Machine()
    await new Promise<void>((resolve) => {
      const cancel = machine.clock.onJump(() => {
        cancel()
        resolve()
      })
      machine.sleep(500)
    })
  })
})
