// The journal in a running replica: watches of old history, a disk that fills up, and transfers.
import { FREE_DISK_WATERMARK_BYTES, readChanges } from '@coppice/protocol'
import type { JournalUser } from '@coppice/replica'
import { expect, test } from 'vitest'
import { CounterMachine } from '../../support/counter-machine.ts'
import { addAll, change, startCluster, type Setup } from '../../support/setup.ts'

const CHANGES = 3_000
const SHARE_BYTES = 4_000

class HistoryMachine extends CounterMachine {
  readonly journalUser: JournalUser = {
    attach: (journal) => journal.keepHistory(1_000_000, 0),
    importHistory: () => undefined,
  }
}

/** A cluster whose journals hold CHANGES changes. The last is the only one of key 255. */
function filled(options: Parameters<typeof startCluster>[0] = {}): Setup {
  const s = startCluster({ changeLogBytes: SHARE_BYTES, makeMachine: () => new HistoryMachine(), ...options })
  for (let first = 0; first < CHANGES; first += 100)
    addAll(
      s,
      Array.from({ length: 100 }, (_, i) => (first + i === CHANGES - 1 ? 255 : i)),
    )
  s.c.run(300)
  return s
}

/** Watches from index 1 until the watch has caught up or ended. Returns its messages as text, and its changes. */
function watch(s: Setup, at: string, topic = new Uint8Array(0), ms = 2_000): { messages: string[]; indexes: number[] } {
  const messages: string[] = []
  const indexes: number[] = []
  const before = s.c.onClient
  s.c.onClient = (server, connection, m) => {
    if (m.kind === 'watchEnd') messages.push(m.reason)
    if (m.kind !== 'changes') return before(server, connection, m)
    const changes = readChanges(m.changes.buffer, m.changes.start, m.changes.end)
    indexes.push(...changes.map(({ index }) => index))
    messages.push(changes.length > 0 ? 'changes' : m.next === 0 ? 'accepted' : 'synced')
  }
  s.c.client(at, 77, { kind: 'watch', watchId: 1, stream: 0, exact: false, topic, from: 1, credit: 1_000_000 })
  s.c.run(ms, () => ['synced', 'compacted'].includes(messages.at(-1)!))
  s.c.onClient = before
  return { messages, indexes }
}

const inMemory = (s: Setup, id: string): number =>
  s.c.view(id).journal.blocks.reduce((sum, { bytes }) => sum + (bytes?.length ?? 0), 0)
const onDisk = (s: Setup, id: string): number =>
  [...s.c.server(id).disk.journal.extentsById.values()].flat().reduce((sum, { bytes }) => sum + bytes.length, 0)

test('a watch reads the whole history from the disk, and memory stays below the share for watchers', () => {
  const s = filled()
  const { indexes } = watch(s, 'b')
  const first = s.c.view('b').nextIndex - CHANGES
  expect(indexes).toEqual(Array.from({ length: CHANGES }, (_, i) => first + i))
  expect(onDisk(s, 'b')).toBeGreaterThan(15 * SHARE_BYTES)
  expect(inMemory(s, 'b')).toBeLessThan(SHARE_BYTES)
})

test('a watch whose first change is far away is told at once that it was accepted', () => {
  const s = filled()
  expect(watch(s, 'b', Uint8Array.of(255)).messages).toEqual(['changes', 'synced'])
  // Without summaries, as after an upgrade, every block must be read.
  for (const block of s.c.view('b').journal.blocks) block.summary = block.filter = undefined
  expect(watch(s, 'b', Uint8Array.of(255)).messages).toEqual(['accepted', 'changes', 'synced'])
})

test('a disk that fills up loses its oldest history first, down to the share for watchers', () => {
  const s = filled()
  const withFree = (freeDiskBytes: number): number => {
    s.c.input('b', { kind: 'health', wallMs: s.c.now, sleptMs: 0, freeDiskBytes })
    s.c.run(10)
    return onDisk(s, 'b')
  }
  const whole = onDisk(s, 'b')
  expect(withFree(3 * FREE_DISK_WATERMARK_BYTES)).toBe(whole)
  const snapshotBytes = s.c.server('b').core!.stats.logBytes
  const half = withFree(2 * FREE_DISK_WATERMARK_BYTES + snapshotBytes + whole / 2)
  expect(half).toBeGreaterThan(whole / 2)
  expect(half).toBeLessThanOrEqual(whole / 2 + SHARE_BYTES)
  expect(withFree(1.9 * FREE_DISK_WATERMARK_BYTES)).toBeLessThanOrEqual(SHARE_BYTES)
  expect(s.c.events.map(({ name }) => name)).not.toContain('diskLow')
  expect(watch(s, 'b').messages).toEqual(['compacted'])
  expect(watch(s, 'c').indexes).toHaveLength(CHANGES)
})

const WITH_SPARE = { ids: ['a', 'b', 'c'], members: ['a', 'b'], snapshotEveryBytes: 5_000 }

test('a new member has the same journal as the others, and no history in its snapshot', () => {
  const s = filled(WITH_SPARE)
  change(s, ['c', 'b'], 20_000)
  expect(s.c.view('c').base).toBeGreaterThan(1)
  expect(s.c.view('c').changesHash()).toBe(s.c.view('b').changesHash())
  expect(s.c.server('c').disk.snapshot!.header.totalBytes).toBeLessThan(SHARE_BYTES)
  expect(watch(s, 'c').indexes).toHaveLength(CHANGES)
})

test('a new member with little disk space keeps only the newest part of the journal', () => {
  const s = filled(WITH_SPARE)
  const freeDiskBytes = 2 * FREE_DISK_WATERMARK_BYTES + 3 * SHARE_BYTES
  s.c.input('c', { kind: 'health', wallMs: s.c.now, sleptMs: 0, freeDiskBytes })
  const { journal } = s.c.server('c').disk
  const execute = journal.execute.bind(journal)
  let largest = 0
  journal.execute = (request) => {
    if (request.op === 'append') largest = Math.max(largest, request.bytes.length)
    return execute(request)
  }
  change(s, ['c', 'b'], 20_000)
  s.c.run(2_000)
  // The whole journal would arrive in one chunk.
  expect(largest).toBeLessThanOrEqual(4 * SHARE_BYTES)
  expect(s.c.view('c').stateHash()).toBe(s.c.view('b').stateHash())
  expect(onDisk(s, 'c')).toBeGreaterThan(2 * SHARE_BYTES)
  expect(s.c.events.map(({ name }) => name)).not.toContain('historyLost')
})

test('a source that has lost a part of its journal transfers the rest', () => {
  const s = filled(WITH_SPARE)
  for (const id of ['a', 'b']) [...s.c.server(id).disk.journal.extentsById.values()][0]!.splice(5, 1)
  change(s, ['c', 'b'], 20_000)
  s.c.run(2_000)
  expect(s.c.events.map(({ name }) => name)).toContain('historyNotCopied')
  // The source itself gives up nothing.
  expect(s.c.view('b').journal.floor).toBe(1)
  expect(s.c.view('c').stateHash()).toBe(s.c.view('b').stateHash())
  expect(watch(s, 'c').messages).toEqual(['compacted'])
})

const missing = (s: Setup, id: string): number => s.c.view(id).journal.missingBytes
const extentsOf = (s: Setup, id: string) => s.c.server(id).disk.journal.extentsById.get(s.c.view(id).journal.id!)!
const historyEvents = (s: Setup, at: string): string[] =>
  s.c.events.filter(({ id, name }) => id === at && name.startsWith('history')).map(({ name }) => name)

/** A cluster in which c has just joined. */
function joined(): Setup {
  const s = filled(WITH_SPARE)
  change(s, ['c', 'b'], 20_000)
  return s
}

test('a new member joins with the newest history, serves all of it at once, and copies the rest afterwards', () => {
  const s = joined()
  expect(onDisk(s, 'c')).toBeLessThan(onDisk(s, 'b') / 4)
  expect(watch(s, 'c').indexes).toHaveLength(CHANGES)
  s.c.run(2_000)
  expect(onDisk(s, 'c')).toBe(onDisk(s, 'b'))
  expect(historyEvents(s, 'c')).toEqual(['historyCopied'])
})

test('a member that restarts while it copies the history continues where it was', () => {
  const s = joined()
  const half = missing(s, 'c') / 2
  s.c.run(2_000, () => missing(s, 'c') < half)
  s.c.crash('c')
  s.c.start('c')
  expect(missing(s, 'c')).toBeGreaterThan(0)
  expect(missing(s, 'c')).toBeLessThan(half)
  s.c.run(2_000)
  expect(onDisk(s, 'c')).toBe(onDisk(s, 'b'))
})

test('a member waits for the servers that have the history, and copies it from a former member', () => {
  const s = joined()
  for (const id of ['a', 'b']) s.c.crash(id)
  expect(watch(s, 'c', undefined, 20_000).messages).not.toContain('compacted')
  s.c.start('a')
  s.c.run(60_000, () => missing(s, 'c') === 0)
  expect([missing(s, 'c'), s.c.view('c').journal.floor]).toEqual([0, 1])
})

test('a reader does not wait for ever for a block that only a dead server may have', () => {
  const s = filled(WITH_SPARE)
  s.c.crash('c')
  for (const id of ['a', 'b']) extentsOf(s, id)[0]!.bytes[9]! ^= 1
  expect(watch(s, 'b', undefined, 15_000).messages.at(-1)).toBe('compacted')
  expect(historyEvents(s, 'b')).toEqual(['historyDamaged', 'historyLost'])
})

test('members whose journals are damaged in different places repair each other, and their watchers miss nothing', () => {
  const s = filled(WITH_SPARE)
  const contentOf = (id: string): string => Buffer.concat(extentsOf(s, id).map(({ bytes }) => bytes)).toString('hex')
  const intact = contentOf('a')
  extentsOf(s, 'a')[40]!.bytes[9]! ^= 1
  extentsOf(s, 'b').splice(20, 3)
  for (const id of ['a', 'b']) expect(watch(s, id).indexes).toHaveLength(CHANGES)
  s.c.run(2_000)
  for (const id of ['a', 'b']) {
    expect(contentOf(id)).toBe(intact)
    expect(new Set(historyEvents(s, id))).toEqual(new Set(['historyDamaged', 'historyCopied']))
  }
})

test('blocks that a full disk has refused are copied from another member, and do not count as damage', () => {
  const s = filled()
  const keys = Array.from({ length: 100 }, (_, i) => i)
  s.c.server('b').disk.appendError = 'ENOSPC'
  addAll(s, keys)
  s.c.run(300)
  s.c.server('b').disk.appendError = undefined
  addAll(s, keys)
  s.c.run(300)
  expect(watch(s, 'b').indexes).toHaveLength(CHANGES + 2 * keys.length)
  s.c.run(2_000)
  expect(historyEvents(s, 'b')).toEqual(['historyLost', 'historyCopied'])
  expect(onDisk(s, 'b')).toBe(onDisk(s, 'a'))
})

test('a new member warns once that no server supplies the older history', () => {
  const s = joined()
  const freeDiskBytes = 1.9 * FREE_DISK_WATERMARK_BYTES
  for (const id of ['a', 'b']) s.c.input(id, { kind: 'health', wallMs: s.c.now, sleptMs: 0, freeDiskBytes })
  s.c.run(2_000)
  expect(historyEvents(s, 'c').filter((name) => name !== 'historyCopied')).toEqual(['historyNotCopied'])
})

test('a block is not given up while its bytes are arriving from a former member', () => {
  const s = joined()
  s.c.crash('a')
  extentsOf(s, 'b')[0]!.bytes[9]! ^= 1
  watch(s, 'c', undefined, 300)
  for (let i = 0; i < 60; i++) {
    s.c.input('c', { kind: 'progress', peer: 'a' })
    s.c.run(250)
  }
  expect(s.c.view('c').journal.floor).toBe(1)
})

test('a member that returns by a snapshot fetches only the history that it has missed', () => {
  const s = filled({ ...WITH_SPARE, members: ['a', 'b', 'c'] })
  const { id, writtenTo } = s.c.view('c').journal
  change(s, ['a', 'b'], 20_000)
  for (let round = 0; round < 30; round++)
    addAll(
      s,
      Array.from({ length: 100 }, (_, i) => i),
    )
  // Only c has these blocks now.
  for (const at of ['a', 'b'])
    s.c.server(at).disk.journal.execute({ op: 'drop', id: s.c.view(at).journal.id!, below: writtenTo })
  change(s, ['a', 'b', 'c'], 20_000)
  s.c.run(2_000)
  expect(s.c.view('c').journal.id).not.toBe(id)
  expect(historyEvents(s, 'c')).toEqual(['historyCopied'])
  for (const at of ['c', 'a']) expect(watch(s, at, undefined, 10_000).indexes).toHaveLength(2 * CHANGES)
})
