// Which waiting requests an overloaded primary admits, rejects and drops (PROTOCOL 5 R9).
import { MAX_UNCOMMITTED_BYTES, type ReadsMessage, type RefusedMessage, type RequestsMessage } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { BatchSize } from '../../../../../packages/replica/src/core/parts/inbox/batch-size.ts'
import { Inbox } from '../../../../../packages/replica/src/core/parts/inbox/inbox.ts'
import { endOf, firstOf, type WriteMessage } from '../../../../../packages/replica/src/core/parts/inbox/messages.ts'
import { WriteWindow } from '../../../../../packages/replica/src/core/parts/inbox/write-window.ts'
import { packed } from '../../../support/clerk.ts'
import { fakeServices } from '../../../support/fake-services.ts'

const RENEWAL = 9

/** A primary whose window is full. The connection of clerk N is N, and each operation holds its own request id. */
class FullPrimary {
  readonly handled: { clerk: number; id: number; isSkip: boolean }[] = []
  readonly refused: RefusedMessage[] = []
  readonly s = {
    now: 0,
    commitIndex: 0,
    log: { nextIndex: 0 },
    options: { id: 'a' },
    drain: undefined as { target: string } | undefined,
    token: 0,
    access: { permitOf: (): { token: number } => ({ token: this.s.token }) },
    /** A slice has time for `left` messages. */
    due: {
      first: { isWaiting: false },
      left: Infinity,
      advance: (): boolean => this.s.due.left > 0,
      spend: (): number => this.s.due.left--,
      settle: () => undefined,
    },
    scheduler: { activate: () => undefined },
    meta: { epoch: 1 },
    counts: { refused: () => undefined },
    rules: { isRenewal: (buffer: Uint8Array, start: number) => buffer[start] === RENEWAL },
    reply: (_: number, message: RefusedMessage) => this.refused.push(message),
  }
  readonly proposer = { mayPropose: true, uncommittedBytes: 0 }
  readonly inbox: Inbox

  /** With `requestMs`, the machine runs in another process, and the window is empty. */
  constructor(requestMs?: number) {
    const { s } = this
    const supervision = { workedMs: 0 }
    const handle = (clerk: number, m: WriteMessage | ReadsMessage): void => {
      for (let id = firstOf(m); id < endOf(m); id++) this.handled.push({ clerk, id, isSkip: m.kind === 'skip' })
      if (m.kind !== 'reads') s.log.nextIndex += endOf(m) - firstOf(m)
      supervision.workedMs += (endOf(m) - firstOf(m)) * (requestMs ?? 0)
      if ('ops' in m) expect(m.ops.buffer[m.ops.start + 5]).toBe(firstOf(m) % 256)
    }
    const primary = {
      window: new WriteWindow(),
      ahead: { readyTo: () => Infinity, holdsBack: () => false },
      prepare: s.due.advance,
      handle,
      get completedIndex() {
        return s.commitIndex
      },
    }
    if (requestMs !== undefined) Object.assign(s, { supervision })
    this.inbox = new Inbox(fakeServices(s), this.proposer as never, primary as never, { onReads: handle } as never)
    if (requestMs === undefined) this.send(0, 1, 128)
    this.handled.length = 0
  }

  read(connection: number, firstReadId: number, count: number, bytes = 2): void {
    const ops = packed(Array.from({ length: count }, (_, i) => new Uint8Array(bytes).fill(firstReadId + i, 1, 2)))
    this.inbox.hold(
      connection,
      { kind: 'reads', firstReadId, count, minEpoch: 0, minIndex: 0, stale: false, ops },
      'slice',
    )
  }

  send(
    clerkId: number,
    first: number,
    count: number,
    { token = 0, renewals = 0, bytes = 2, firstIncomplete = 1 } = {},
  ): void {
    const operation = (_: unknown, i: number): Uint8Array => {
      const op = new Uint8Array(bytes)
      op.set([i < renewals ? RENEWAL : 1, first + i])
      return op
    }
    const ops = packed(Array.from({ length: count }, operation))
    const m: RequestsMessage = { kind: 'requests', clerkId, firstRequestId: first, firstIncomplete, count, ops }
    this.s.token = token
    this.inbox.onWrite(clerkId, m)
    ops.buffer.fill(0)
  }

  commit(afterMs = 1): void {
    this.s.now += afterMs
    this.s.commitIndex = this.s.log.nextIndex
    this.inbox.settle()
  }

  idsOf(clerk: number): number[] {
    return this.handled.filter((each) => each.clerk === clerk).map(({ id, isSkip }) => (isSkip ? -id : id))
  }
}

const ids = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1)

test('waiting clients get equal shares of the window, each in its own order', () => {
  const p = new FullPrimary()
  p.send(1, 1, 1_000)
  for (const id of ids(1_000)) p.send(2, id, 1)
  expect(p.handled).toEqual([])
  p.commit()
  expect([p.idsOf(1), p.idsOf(2)]).toEqual([ids(128), ids(128)])
})

test('a token with many connections gets no more than a token with one', () => {
  const p = new FullPrimary()
  for (const clerk of ids(15)) p.send(clerk, 1, 1_000, { token: 7 })
  p.send(16, 1, 1_000, { token: 8 })
  p.commit()
  expect(p.idsOf(16).length).toBe(p.handled.length / 2)
})

test('renewals pass all waiting requests, but not those of their own session', () => {
  const p = new FullPrimary()
  p.send(1, 1, 5, { renewals: 2 })
  p.send(1, 6, 1, { renewals: 1 })
  p.send(2, 1, 1, { renewals: 1 })
  expect([p.idsOf(1), p.idsOf(2)]).toEqual([[1, 2], [1]])
  p.commit()
  expect(p.idsOf(1)).toEqual(ids(6))
})

test('a Skip removes the waiting requests that it cancels, and keeps their place', () => {
  const p = new FullPrimary()
  const skip = (from: number, to: number): void =>
    p.inbox.onWrite(1, { kind: 'skip', clerkId: 1, from, to, firstIncomplete: 1 })
  p.send(1, 1, 4)
  p.send(1, 5, 4)
  skip(4, 5)
  skip(1, 2)
  expect(p.idsOf(1)).toEqual([-1, -2])
  p.commit()
  expect(p.idsOf(1)).toEqual([-1, -2, 3, -4, -5, 6, 7, 8])
})

test('a retransmission replaces the requests that wait', () => {
  const p = new FullPrimary()
  p.send(1, 1, 10)
  p.send(1, 3, 4)
  p.send(1, 5, 8)
  p.commit()
  expect(p.idsOf(1)).toEqual(ids(12))
})

test('requests that have waited for a second are rejected, but only once the group commits', () => {
  const p = new FullPrimary()
  p.send(1, 1, 10)
  p.s.now += 1_100
  p.send(2, 1, 5)
  expect(p.refused).toEqual([])
  p.commit()
  expect(p.refused).toMatchObject([{ clerkId: 1, firstId: 1, count: 10, reason: 'overloaded' }])
  expect([p.idsOf(1), p.idsOf(2)]).toEqual([[], ids(5)])
})

test('a full queue rejects a client of the token that fills it, and not the client that came last', () => {
  const p = new FullPrimary()
  const bytes = MAX_UNCOMMITTED_BYTES / 128
  for (const id of ids(124)) p.send(1 + (id % 62), Math.ceil(id / 62), 1, { token: 7, bytes })
  for (const id of ids(4)) p.send(100, id, 1, { token: 8, bytes })
  expect(p.refused.length).toBe(1)
  p.commit()
  expect(p.idsOf(100)).toEqual(ids(4))
})

test('the requests of a client that has disconnected are dropped', () => {
  const p = new FullPrimary()
  p.send(1, 1, 10)
  p.inbox.clientGone(1)
  p.commit()
  expect(p.handled).toEqual([])
})

test('a renewal does not wait for copies of requests whose answers its sender has', () => {
  const p = new FullPrimary()
  p.send(1, 1, 5)
  p.send(1, 6, 1, { renewals: 1, firstIncomplete: 6 })
  expect([p.idsOf(1), p.inbox.isEmpty]).toEqual([[6], true])
})

test('after long work, renewals go first, reads and writes take turns, and nobody is rejected for the wait', () => {
  const p = new FullPrimary()
  p.commit()
  p.s.due.left = 0
  for (const id of ids(3)) p.read(1, id, 1)
  p.read(2, 1, 1)
  for (const clerk of [3, 4]) p.send(clerk, 1, 1)
  p.send(5, 1, 1, { renewals: 1 })
  while (!p.inbox.isEmpty) {
    p.s.due.left = 1
    p.commit(2_000)
  }
  expect(p.handled.map(({ clerk }) => clerk)).toEqual([5, 1, 3, 2, 4, 1, 1])
})

test('reads and writes share one budget, and a reader that fills it does not keep a writer out', () => {
  const p = new FullPrimary()
  p.s.due.left = 0
  for (const id of ids(3)) p.read(1, id, 1, MAX_UNCOMMITTED_BYTES / 4)
  p.send(2, 1, 1, { bytes: MAX_UNCOMMITTED_BYTES / 4 })
  expect(p.refused).toMatchObject(ids(3).map((firstId) => ({ of: 'reads', firstId, reason: 'overloaded' })))
})

test('the next primary of a planned change keeps even renewals waiting, and admits them first', () => {
  const p = new FullPrimary()
  p.s.drain = { target: 'a' }
  p.proposer.mayPropose = false
  p.send(1, 1, 2)
  p.send(2, 1, 1, { renewals: 1 })
  p.commit()
  expect(p.handled).toEqual([])
  p.proposer.mayPropose = true
  p.commit()
  expect(p.handled.map(({ clerk }) => clerk)).toEqual([2, 1, 1])
})

test('a slow machine gets its commands and queries in short batches, with a pause and another client in between', () => {
  const p = new FullPrimary(5)
  for (const clerk of [1, 2]) p.send(clerk, 1, 40)
  p.read(3, 1, 40)
  const countsAfterBatch = (): number[] => {
    expect(p.inbox.wantsBatch).toBe(true)
    p.inbox.runBatch()
    expect(p.inbox.wantsBatch).toBe(false)
    p.commit(p.inbox.wakeAt - p.s.now)
    return ids(3).map((client) => p.idsOf(client).length)
  }
  expect([countsAfterBatch(), countsAfterBatch(), countsAfterBatch()].join(' ')).toBe('8,8,16 13,8,21 13,13,26')
})

test('cheap commands run in one step, and a few more wait until those are committed', () => {
  const p = new FullPrimary(0.01)
  p.send(1, 1, 200)
  p.inbox.runBatch()
  p.send(2, 1, 3)
  expect([p.idsOf(1), p.inbox.wantsBatch]).toEqual([ids(200), false])
  p.commit()
  expect(p.inbox.wantsBatch).toBe(true)
})

test('batches grow while requests are cheap, shrink when they are slow, and start small after a pause', () => {
  const batch = new BatchSize()
  const sizeAfter = (msEach: number): number => (batch.measured(batch.size, batch.size * msEach, 0), batch.size)
  expect([0.01, 0.01, 5, 3_000, 0.01].map(sizeAfter)).toEqual([32, 64, 5, 1, 2])
  for (let i = 0; i < 8; i++) sizeAfter(0.01)
  // The next request may be slow, however cheap the earlier ones were.
  expect([sizeAfter(0.001), sizeAfter(0.001)]).toEqual([256, 256])
  expect(batch.begin(1_000)).toBe(16)
})
