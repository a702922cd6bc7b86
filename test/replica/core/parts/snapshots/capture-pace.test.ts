// A state is captured in step with the log, in memory that is used again only when the disk has it
// (PROTOCOL 5, 7).
import { describe, expect, it } from 'vitest'
import { GENESIS_LINEAGE } from '@coppice/protocol'
import type { DiskWrite } from '@coppice/replica'
import { Space } from '../../../../../packages/replica/src/core/services/space.ts'
import { CapturePace } from '../../../../../packages/replica/src/core/parts/snapshots/capture-pace.ts'
import { Journal } from '../../../../../packages/replica/src/core/journal/journal.ts'
import { TokenTable } from '../../../../../packages/replica/src/core/state/tokens/token-table.ts'
import { ClerkTable } from '../../../../../packages/replica/src/core/state/exactly-once.ts'
import type { Replication } from '../../../../../packages/replica/src/core/parts/writes/replication.ts'
import { Snapshots } from '../../../../../packages/replica/src/core/parts/snapshots/snapshots.ts'
import { SpareBytes } from '../../../../../packages/replica/src/core/storage/snapshot/spare-bytes.ts'
import { testBytes } from '../../../support/bytes.ts'
import { fakeServices } from '../../../support/fake-services.ts'

const MiB = 1024 * 1024

/** Snapshots of a state of so many pieces of 100 KiB, each full of its own number. */
function ofPieces(pieces: number) {
  const writes: { chunks: Extract<DiskWrite, { kind: 'snapshotChunk' }>[]; durable: () => void }[] = []
  const kinds: string[] = []
  const lent = new Uint8Array(100 * 1024)
  let given = 0
  const shared = {
    now: 0,
    running: true,
    quiescent: false,
    reloading: false,
    sealed: false,
    commitIndex: 10,
    shippingUntil: -Infinity,
    space: new Space(),
    meta: { epoch: 1, lineage: GENESIS_LINEAGE },
    options: { snapshotEveryBytes: 128 * MiB, minLogBytesKept: 0 },
    log: {
      nextIndex: 10,
      base: 1,
      elapsedMs: 0,
      bytesSinceSnapshot: 128 * MiB,
      bytesWritten: 128 * MiB,
      snapshotBytes: 0,
      cutPoint: () => 1,
      snapshotCommitted: () => undefined,
    },
    table: new ClerkTable(testBytes),
    tokens: new TokenTable(),
    changes: new Journal(undefined, 1),
    recovered: {
      changes: { blocks: [] },
      journalIo: { mark: () => undefined },
      applier: { continued: { isOpenIn: () => false } },
    },
    versions: { current: 'd' },
    due: { advance: () => true },
    machine: {
      getState: () => ({ next: () => (given < pieces ? lent.fill(++given) : undefined), release: () => undefined }),
    },
    random: () => 0.5,
    scheduler: { activate: () => undefined },
    event: () => undefined,
    write: (all: readonly DiskWrite[], _: number, then?: () => void) => {
      for (const w of all) kinds.push(w.kind)
      const chunks = all.filter((w) => w.kind === 'snapshotChunk')
      if (chunks.length > 0) writes.push({ chunks, durable: then! })
    },
  }
  const snapshots = new Snapshots(fakeServices(shared), { close: () => undefined } as unknown as Replication)
  snapshots.capture()
  /** What the driver does when there is nothing else. */
  const captureAll = (): number => {
    const before = given
    while (snapshots.wantsCapture) snapshots.capture()
    return given - before
  }
  return { shared, snapshots, writes, kinds, captureAll }
}

describe('pace', () => {
  it('a snapshot keeps pace with the log', () => {
    const { shared, writes, captureAll } = ofPieces(10_000)
    let taken = 0
    for (let grown = 0; grown < 60; grown++) {
      shared.log.bytesWritten += MiB
      for (let turn = 0; turn < 8; turn++) {
        taken += captureAll()
        for (const w of writes.splice(0)) w.durable()
      }
    }
    // 128 MiB within two thirds of 128 MiB of log.
    expect(taken * 100 * 1024).toBeGreaterThan(89 * MiB)
    expect(taken * 100 * 1024).toBeLessThan(91 * MiB)
  })

  it('a snapshot continues slowly if the log does not grow', () => {
    const { shared, snapshots, writes, captureAll } = ofPieces(10_000)
    captureAll()
    let taken = 0
    while (shared.now < 10_000) {
      expect(snapshots.wakeAt).toBeGreaterThan(shared.now)
      shared.now = snapshots.wakeAt
      taken += captureAll()
      for (const w of writes.splice(0)) w.durable()
    }
    expect(taken * 100 * 1024).toBeGreaterThan(9 * MiB)
    expect(taken * 100 * 1024).toBeLessThan(11 * MiB)
  })

  it('a snapshot keeps pace although a busy driver offers one turn for each 400 KiB of log', () => {
    const { shared, snapshots, writes } = ofPieces(10_000)
    let chunks = 0
    for (let turn = 0; turn < 150; turn++) {
      shared.log.bytesWritten += 400 * 1024
      snapshots.capture()
      for (const w of writes.splice(0)) {
        chunks += w.chunks.length
        w.durable()
      }
    }
    // The pace asks for 88 MiB.
    expect(chunks * 100 * 1024).toBeGreaterThan(82 * MiB)
  })

  it('a quiescent replica completes its snapshot without a timer', () => {
    const { shared, snapshots, writes, kinds, captureAll } = ofPieces(100)
    shared.quiescent = true
    for (let round = 0; round < 4; round++) {
      if (!kinds.includes('snapshotCommit')) captureAll()
      expect(snapshots.wakeAt).toBe(Infinity)
      shared.log.bytesSinceSnapshot = 0
      for (const w of writes.splice(0)) w.durable()
    }
    expect(kinds.at(-1)).toBe('snapshotCommit')
  })

  it('a snapshot waits for the disk without a timer', () => {
    const { shared, snapshots, writes, captureAll } = ofPieces(10_000)
    shared.log.bytesWritten += 100 * MiB
    captureAll()
    expect(writes).toHaveLength(1)
    expect(snapshots.wantsCapture).toBe(false)
    expect(snapshots.wakeAt).toBe(Infinity)
    writes[0]!.durable()
    expect(snapshots.wantsCapture).toBe(true)
  })

  it('more log makes the next piece due sooner', () => {
    const pace = new CapturePace(1_000, 100 * MiB, 100 * MiB)
    expect(pace.dueAt(0, 0)).toBe(1_000)
    expect(pace.dueAt(3 * MiB, 2 * MiB)).toBeCloseTo(1_000, 6)
    expect(pace.dueAt(3 * MiB, 0)).toBeGreaterThan(pace.dueAt(3 * MiB, MiB))
  })
})

describe('transfer', () => {
  // D6: its learner would begin anew.
  const captured = (bytesSinceSnapshot: number): string[] => {
    const { shared, snapshots, writes, kinds, captureAll } = ofPieces(4)
    shared.log.bytesWritten += 100 * MiB
    shared.shippingUntil = 1_000
    shared.log.bytesSinceSnapshot = bytesSinceSnapshot
    for (let round = 0; round < 3; round++) {
      captureAll()
      for (const w of writes.splice(0)) w.durable()
    }
    if (!kinds.includes('snapshotCommit')) {
      shared.now = 1_000
      kinds.push('transfer ended')
      snapshots.maybeCommit()
    }
    return kinds.slice(5)
  }

  it('a new snapshot replaces one that is being copied only after the copy has ended', () => {
    expect(captured(200 * MiB)).toEqual(['transfer ended', 'snapshotCommit'])
  })

  it('each backup gets a complete snapshot during a copy, and the copied one stays', () => {
    const { shared, snapshots, writes, kinds, captureAll } = ofPieces(4)
    shared.shippingUntil = 1_000
    for (const index of [10, 20]) {
      shared.log.nextIndex = shared.commitIndex = index
      snapshots.demand('backup', index)
      captureAll()
      expect(snapshots.postponed).toBeUndefined()
      for (const w of writes.splice(0)) w.durable()
      expect(snapshots.postponed).toMatchObject({ index })
    }
    expect(kinds).not.toContain('snapshotCommit')
    shared.now = 1_000
    snapshots.tick()
    expect([kinds.at(-1), snapshots.postponed]).toEqual(['snapshotCommit', undefined])
  })

  it('a new snapshot does not wait for a copy once the log is too long', () => {
    expect(captured(1_024 * MiB)).toEqual(['snapshotCommit'])
  })
})

it.each([
  { epoch: 1, last: 'snapshotCommit' },
  { epoch: 2, last: 'cutPrefix' },
])('a sealed log of epoch 1 is compacted only after a newer epoch has started: epoch $epoch', ({ epoch, last }) => {
  const { shared, writes, kinds, captureAll } = ofPieces(0)
  Object.assign(shared, { sealed: true, running: false, configuration: { epoch } })
  Object.assign(shared.log, { cutPoint: () => 5, bytesWritten: 129 * MiB })
  captureAll()
  for (const w of writes.splice(0)) w.durable()
  expect(kinds.at(-1)).toBe(last)
})

describe('memory', () => {
  it('the memory of a chunk is reused only after the chunk is on disk, and the last chunks are written too', () => {
    const { shared, writes, kinds, captureAll } = ofPieces(10)
    shared.log.bytesWritten += MiB
    const memory = new Set<ArrayBufferLike>()
    let next = 0
    for (let round = 0; round < 10; round++) {
      captureAll()
      for (const w of writes.splice(0)) {
        for (const { chunk, bytes } of w.chunks) {
          expect(chunk).toBe(next++)
          // The first one holds the log's time alone.
          if (chunk > 0) expect([...new Set(bytes.subarray(1))]).toEqual([chunk])
          if (chunk > 0) memory.add(bytes.buffer)
        }
        w.durable()
      }
    }
    expect(next).toBe(11)
    expect(memory.size).toBeLessThan(10)
    expect(kinds[kinds.length - 1]).toBe('snapshotCommit')
  })

  it('the memory of an unusually long piece is not reused', () => {
    const spare = new SpareBytes(10)
    const usual = spare.take(4)
    const long = spare.take(11)
    spare.giveBack(long)
    spare.giveBack(usual)
    expect(spare.take(10).buffer).toBe(usual.buffer)
    expect(spare.take(10).buffer).not.toBe(long.buffer)
  })
})
