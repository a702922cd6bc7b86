// Reads the snapshot and the log and verifies every byte, in slices between which sockets and timers can run.
import { assert, GENESIS_NEXT, type Index } from '@coppice/protocol'
import type { ReadableLog } from '../log/segment-log.ts'
import type { RecoveryProgress, RecoverySink } from './storage.ts'
import { headerOf, type StoreView } from './lmdb/store-image.ts'
import { damaged, needChunk } from './lmdb/store-metadata.ts'
import type { StoreTables } from './lmdb/store-tables.ts'
import type { StorePorts } from './store-ports.ts'

/**
 * Recovery yields to the event loop after it has run for this many ms, as soon as it has finished the current chunk or
 * record.
 */
const SLICE_MS = 8

type OnProgress = (progress: RecoveryProgress) => void

export async function recoverStore(
  ports: StorePorts,
  t: StoreTables,
  log: ReadableLog,
  view: StoreView,
  sink: RecoverySink,
  known: string | undefined,
  onProgress: OnProgress,
): Promise<void> {
  if (known === undefined) await recoverSnapshot(ports, t, view, sink, onProgress)
  else assert(view.manifest.snapshot?.header.snapshotId === known, `snapshot ${known} is the one on the disk`)
  await sink.pause?.()
  await recoverLog(ports, log, view, sink, onProgress)
}

async function recoverSnapshot(
  { now, nextTurn }: StorePorts,
  t: StoreTables,
  view: StoreView,
  sink: RecoverySink,
  onProgress: OnProgress,
): Promise<void> {
  const { snapshot } = view.manifest
  if (snapshot === null) return
  const header = headerOf(view)!
  let bytes = 0
  let sliceEnd = now() + SLICE_MS
  for (let chunk = 0; chunk < header.chunks; chunk++) {
    const piece = needChunk(t, snapshot, chunk)
    sink.snapshotChunk(header, chunk, piece)
    bytes += piece.length
    if (now() < sliceEnd) continue
    onProgress({ phase: 'snapshot', bytes, totalBytes: header.totalBytes })
    await nextTurn()
    sliceEnd = now() + SLICE_MS
  }
}

async function recoverLog(
  { now, nextTurn }: StorePorts,
  log: ReadableLog,
  view: StoreView,
  sink: RecoverySink,
  onProgress: OnProgress,
): Promise<void> {
  const { manifest } = view
  const reached = manifest.snapshot?.header.index ?? GENESIS_NEXT
  let next: Index | undefined
  let bytes = 0
  let sliceEnd = now() + SLICE_MS
  for (const { header, record } of log.records(manifest, manifest.below)) {
    // The log must start at or before the end of the snapshot (or the genesis entry), so that no entry is missing
    // between them.
    if (next === undefined && header.firstIndex > reached)
      throw damaged(log.path, `log records from ${reached} to ${header.firstIndex} are missing`)
    sink.record(record)
    next = header.firstIndex + header.entries
    bytes += record.length
    if (now() < sliceEnd) continue
    onProgress({ phase: 'log', bytes, totalBytes: 0 })
    await sink.pause?.()
    await nextTurn()
    sliceEnd = now() + SLICE_MS
  }
  if (next !== undefined && next < reached)
    throw damaged(log.path, `log records from ${next} to ${reached} are missing`)
}
