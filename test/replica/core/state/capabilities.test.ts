// A replica uses the optional members of a state machine.
import type { HistoryCapability, StateCapture, StateMachine, StateMachineCore, TimeCapability } from '@coppice/replica'
import { describe, expect, expectTypeOf, test } from 'vitest'
import { CounterMachine } from '../../support/counter-machine.ts'
import { addAll, startCluster } from '../../support/setup.ts'

/** The counter that may change when there is no space, or that has expired. */
const KEY = 7

/** Private fields show that the replica calls each member on the state machine itself. */
class Base extends CounterMachine {
  readonly #key = KEY
  readonly loaded: number[] = []

  isKey(buffer: Uint8Array, start: number): boolean {
    return buffer[start] === this.#key
  }
  capture(): StateCapture {
    const pieces = [Uint8Array.of(this.#key)]
    return { next: () => pieces.shift(), release: () => {} }
  }
}

class Current extends Base implements StateMachine, TimeCapability, HistoryCapability {
  getHistory(): StateCapture {
    return this.capture()
  }
  addHistory(piece: Uint8Array): void {
    this.loaded.push(...piece)
  }
  allowedWhenFull(buffer: Uint8Array, start: number): boolean {
    return this.isKey(buffer, start)
  }
  readsExpired(buffer: Uint8Array, start: number): boolean {
    return this.isKey(buffer, start)
  }
}

test('a state machine needs only the core methods', () => {
  expectTypeOf<StateMachineCore>().toExtend<StateMachine>()
  expectTypeOf<keyof StateMachineCore>().toEqualTypeOf<
    'digest' | 'validateOperation' | 'validateQuery' | 'apply' | 'read' | 'getState' | 'setState' | 'hash'
  >()
})

describe('a state machine with capabilities', () => {
  const makeMachine = (): Base => new Current()

  test('the history of a machine travels with snapshots', () => {
    const s = startCluster({ makeMachine, snapshotEveryBytes: 100 })
    for (let i = 0; i < 20; i++) addAll(s, [1, 2, 3])
    s.c.run(1_000)
    s.c.crash('b')
    s.c.start('b')
    expect((s.c.server('b').machine as Base).loaded).toEqual([KEY])
  })

  test('a full disk admits only the operations that the machine allows', () => {
    const s = startCluster({ makeMachine })
    s.c.input('a', { kind: 'health', wallMs: s.c.now, sleptMs: 0, freeDiskBytes: 0 })
    s.clerk.add([KEY, 1])
    s.c.run(100)
    expect([...s.c.server('a').machine.counters.keys()]).toEqual([KEY])
  })

  test('a read of expired data waits while the tick is overdue', () => {
    const s = startCluster({ makeMachine })
    addAll(s, [1, KEY])
    s.c.run(100)
    // The primary knows of nothing that is due, so it logs no tick.
    s.c.server('b').machine.dueAt = 0
    s.c.run(2_000)
    s.clerk.read('b', 1)
    expect(s.c.run(100, () => s.clerk.openReads === 0)).toBe(true)
    const answers = (): number => s.clerk.replies.filter(({ kind }) => kind === 'readReplies').length
    expect(answers()).toBe(1)
    s.clerk.read('b', KEY)
    s.c.run(100)
    expect(answers()).toBe(1)
  })
})
