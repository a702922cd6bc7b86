// PROTOCOL 5 R8: a record whose outcomes continue in further records takes effect whole or not at all.
import type { Supervision } from '@coppice/replica'
import { expect, test } from 'vitest'
import { CounterMachine } from '../../support/counter-machine.ts'
import { addAll, change, startCluster } from '../../support/setup.ts'

/** Every record with an addition has three bytes of outcomes, which need three records. */
class Verbose extends CounterMachine {
  readonly received: string[] = []
  #taken = 0
  readonly supervision: Supervision = {
    enable() {},
    replay() {},
    expect() {},
    expectQueries() {},
    takeAborts: () => [],
    outcomes: {
      pieceBytes: 1,
      retain() {},
      replay: (outcomes) => void (outcomes?.length && this.received.push(outcomes.join())),
      take: () => {
        const isNew = this.applied > this.#taken
        this.#taken = this.applied
        return Uint8Array.from(isNew ? [1, 2, 3] : [])
      },
    },
  }
}

/** Returns a cluster in which the backups have all records of an addition but the last. */
function withLastPieceLost() {
  const s = startCluster({ makeMachine: () => new Verbose(), snapshotEveryBytes: 1 })
  const { c, clerk } = s
  c.run(2_000)
  const { nextIndex } = c.view('a')
  const send = c.send.bind(c)
  c.send = (from, to, message) => {
    if (from !== 'a' || (message as { prevIndex?: number }).prevIndex !== nextIndex + 2) send(from, to, message)
  }
  clerk.add([7])
  c.run(100)
  expect(c.view('b').nextIndex).toBe(nextIndex + 2)
  expect([c.view('a').commitIndex, clerk.open, c.server('b').machine.applied]).toEqual([nextIndex, 1, 0])
  return s
}

test('a chain of records whose last piece reaches the backups in the next epoch is applied once', () => {
  const s = withLastPieceLost()
  change(s, ['a', 'b', 'c'])
  s.c.run(100)
  expect(s.c.server('b').machine).toMatchObject({ applied: 1, received: ['1,2,3'] })
})

test('a chain of records that is lost with its primary has no effect, and its request runs when it is retried', () => {
  const s = withLastPieceLost()
  const valueAt = (id: string) => s.c.server(id).machine.counters.get(7)?.value
  s.c.crash('a')
  change(s, ['b', 'c'])
  expect(['b', 'c'].map(valueAt)).toEqual([undefined, undefined])
  s.clerk.primary = 'b'
  s.clerk.resend()
  addAll(s, [7])
  s.c.crash('c')
  for (const id of ['a', 'c']) s.c.start(id)
  change(s, ['b', 'a', 'c'])
  expect([...['a', 'b', 'c'].map(valueAt), ...s.clerk.problems]).toEqual([2, 2, 2])
})
