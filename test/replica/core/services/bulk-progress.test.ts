// The progress and the time left of a copy, a backup or a restore.
import { findCondition } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { Backfill } from '../../../../packages/replica/src/core/parts/history/backfill.ts'
import { BulkProgress } from '../../../../packages/replica/src/core/services/bulk-progress.ts'
import { packed } from '../../support/clerk.ts'
import { addAll, startCluster, type Setup } from '../../support/setup.ts'

const MiB = 1024 * 1024

test('work shows no progress in its first second, or before its first byte', () => {
  const progress = new BulkProgress(5_000)
  expect(progress.describe(7_000, MiB)).toBeUndefined()
  progress.add(5_500, 100 * MiB)
  expect(progress.describe(5_500, 900 * MiB)).toBeUndefined()
  expect(progress.describe(7_000, 900 * MiB)).toBe('100 of 1000 MiB, about 18 s left')
})

test('the time left follows the recent rate', () => {
  const progress = new BulkProgress(0)
  for (let second = 1; second <= 60; second++) progress.add(second * 1_000, (second <= 30 ? 100 : 10) * MiB)
  expect(progress.describe(60_000, 6_000 * MiB)).toBe('3300 of 9300 MiB, about 10 min left')
})

test('work that exceeds its estimated size shows no negative figure', () => {
  const progress = new BulkProgress(0)
  progress.add(2_000, 10 * MiB)
  expect(progress.describe(2_000, -3 * MiB)).toBe('10 of 10 MiB, about 1 s left')
})

/** Lets the spare `d` copy from `b` over a slow link, and returns the progress in its status every 500 ms. */
function progressOfCopy({ c, config }: Setup): string {
  const send = c.send.bind(c)
  c.send = (from, to, message) =>
    message.kind.endsWith('Chunk') ? c.after(300, () => send(from, to, message)) : send(from, to, message)
  const shown: (string | undefined)[] = []
  c.onClient = (_server, _connection, message) => {
    if (message.kind === 'statusAnswer') shown.push(findCondition(message.status, 'copying')?.message)
  }
  for (let requestId = 1; requestId <= 12; requestId++) {
    config.send('d', { kind: 'learn', group: 'main', attempt: 'x', epoch: 1, source: config.entry('b') })
    c.client('d', 7, { kind: 'status', requestId })
    c.run(500)
  }
  expect(c.view('d').nextIndex).toBe(c.view('a').nextIndex)
  expect([shown[0], shown.at(-1)]).toEqual([undefined, undefined])
  return shown.join('\n')
}

const withSpare = { ids: ['a', 'b', 'c', 'd'], members: ['a', 'b', 'c'] }

test('a replica that copies a long log has the progress in its status', () => {
  const s = startCluster({ ...withSpare, snapshotEveryBytes: 1e9 })
  for (let id = 1; id <= 12; id++) {
    const ids = { clerkId: s.clerk.clerkId, firstRequestId: id, firstIncomplete: id }
    s.c.client('a', 1, { kind: 'requests', ...ids, count: 1, ops: packed([new Uint8Array(MiB)]) })
    s.c.run(100)
  }
  expect(progressOfCopy(s)).toContain('copying the log of b: 7 of 13 MiB, about 2 s left')
})

test('a replica that copies a snapshot has the progress in its status', () => {
  const s = startCluster({ ...withSpare, snapshotEveryBytes: 500 })
  for (let key = 0; key < 256; key++) addAll(s, [key])
  expect(progressOfCopy(s)).toContain('copying the state of b: 0 of 1 MiB, about 1 s left')
})

test('the copy of the history describes its progress until it is complete', () => {
  const changes = {
    start: 0,
    intactFrom: 30 * MiB,
    get missingBytes() {
      return this.intactFrom
    },
    blockAt: (last: number) => ({ at: last + 1 - 10 * MiB, length: 10 * MiB }),
    describe: () => undefined,
  }
  const answer =
    (result: object) =>
    (...args: unknown[]) =>
      (args.at(-1) as (result: object) => void)(result)
  const journalIo = { reader: { read: answer({}) }, request: answer({}) }
  const step = { now: 0, event: () => undefined }
  const commits = { totals: () => ({ count: 0, waitedMs: 0, pendingMs: 0 }) }
  const s = { commits, counts: { repairs: {} }, options: {}, recovered: { changes, journalIo }, role: {}, step }
  const backfill = new Backfill(s as never, { fetch: answer(new Uint8Array(10 * MiB)) } as never)
  const shown = [1_000, 5_000, 9_000].map((now) => {
    step.now = now
    backfill.tick()
    return backfill.progress
  })
  expect(shown).toEqual([undefined, 'copying the history: 20 of 30 MiB, about 2 s left', undefined])
})
