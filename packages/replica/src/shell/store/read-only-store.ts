// Reads the store of a replica that is not running, and writes nothing, so it also works on a read-only or a full disk.
// Data that a start would remove, such as an incomplete last write, is left out instead.
import { join } from 'node:path'
import { lockForReading } from '@coppice/runtime/internal/files'
import { loadLmdb, openLmdb } from '@coppice/runtime/server'
import { withHistory } from '../backup/held-history.ts'
import { withValues } from '../backup/held-values.ts'
import { readSegments } from '../log/open-segments.ts'
import { recordsIn, SegmentDirectory } from '../log/segment-files.ts'
import { recordsOf, type ReadableLog } from '../log/segment-log.ts'
import { ValueFiles, VALUES_DIR } from '../values/value-files.ts'
import { loadNativeCrc } from './checksums.ts'
import { JOURNAL_DIR, JournalFiles } from './journal/journal-files.ts'
import { asStartupError, LOG_DIR, refuseOtherFormats, STORE_FILE } from './open-store.ts'
import { recoverStore } from './recovery.ts'
import { sliceLog } from './slice-log.ts'
import type { HeldStore, RecoverySink } from './storage.ts'
import { headerOf, readView } from './lmdb/store-image.ts'
import { needChunk, needMark, REMEDY } from './lmdb/store-metadata.ts'
import { tablesOf } from './lmdb/store-tables.ts'
import { SYSTEM_PORTS } from './store-ports.ts'

export interface ReadOnlyStore {
  readonly meta: HeldStore['meta']
  /** Passes the snapshot and the log to `sink`, and verifies them. */
  replay(sink: RecoverySink): Promise<void>
  /** The snapshot includes its values and its history. */
  hold(): HeldStore
  close(): Promise<void>
}

/** Rejects with a StartupError if the store is in use or damaged. */
export async function openReadOnlyStore(dir: string): Promise<ReadOnlyStore> {
  const path = join(dir, STORE_FILE)
  const logDir = join(dir, LOG_DIR)
  await loadLmdb()
  await loadNativeCrc()
  const lock = await lockForReading(dir)
  const closers: (() => void | Promise<void>)[] = [() => lock.release()]
  const close = async (): Promise<void> => {
    for (const each of closers.splice(0).reverse()) await each()
  }
  try {
    const lmdb = openLmdb(path, { isReadOnly: true, used: () => recordsIn(SYSTEM_PORTS.fs, logDir), remedy: REMEDY })
    closers.push(() => lmdb.close())
    const tables = tablesOf(lmdb, path)
    refuseOtherFormats(tables, dir)
    const view = readView(tables)
    const { meta, manifest } = view
    const files = new SegmentDirectory(SYSTEM_PORTS, logDir, meta.storeId, true)
    const segments = await readSegments(path, files, { manifest, ...needMark(tables, 'log') })
    closers.push(() => segments.forEach((segment) => segment.close()))
    const log: ReadableLog = { path, records: (m, from) => recordsOf(segments, m, from) }
    const journal = new JournalFiles(SYSTEM_PORTS, join(dir, JOURNAL_DIR))
    const values = new ValueFiles(SYSTEM_PORTS, join(dir, VALUES_DIR))
    closers.push(() => values.close())
    await values.openReadOnly()
    const stored: HeldStore = {
      meta,
      snapshot: headerOf(view),
      readSnapshot: async (chunk) => needChunk(tables, manifest.snapshot!, chunk),
      readLog: async (from, to, maxBytes) => sliceLog(log, manifest, from, to, maxBytes),
      release: () => undefined,
    }
    return {
      meta,
      replay: (sink) => recoverStore(SYSTEM_PORTS, tables, log, view, sink, undefined, () => undefined),
      hold: () => withHistory(withValues(stored, values, undefined), journal, values, undefined, 0),
      close,
    }
  } catch (error) {
    await close()
    throw asStartupError(path, error)
  }
}
