// Reads the store of a replica that is not running, for `coppice recover`.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { GENESIS_NEXT, readRecordHeader, type Index } from '@coppice/protocol'
import { wallMs } from '@coppice/runtime'
import { lockDataDir, openLmdb } from '@coppice/runtime/server'
import type { ReplicaMeta, SnapshotHeader } from '../../core/io.js'
import { recordsIn } from '../log/segment-files.js'
import { LOG_DIR, openReplicaStore, STORE_FILE } from '../store/open-store.js'
import { needMark, REMEDY } from '../store/store-metadata.js'
import { TABLES, tablesOf } from '../store/store-tables.js'
import { UNKNOWN_VERSION } from './restore-replica.js'
import { takeBackup } from './take-backup.js'

/**
 * A store that has been read and verified from start to end.
 * @internal
 */
export interface StoppedStore {
  readonly meta: ReplicaMeta
  /** The end of the durable log. */
  readonly end: Index
  /** False for a spare that never received anything. */
  readonly hasState: boolean
  /** The state machine version, if the store names it. A log that starts at genesis may not. */
  readonly version: string | undefined
  /** Everything on the disk as a format 1 backup. */
  backup(): AsyncIterable<Uint8Array>
}

/**
 * Returns undefined if the directory has no store. Rejects with a StartupError if the store is in use or damaged.
 * @internal
 */
export async function readStoppedStore(dir: string): Promise<StoppedStore | undefined> {
  if (!existsSync(join(dir, STORE_FILE))) return undefined
  const meta = await readMeta(dir)
  const identity = { id: meta.id, group: meta.group }
  let end = GENESIS_NEXT
  let { version } = meta
  const store = await openReplicaStore(dir, identity)
  try {
    const record = (bytes: Uint8Array): void => {
      const { firstIndex, entries } = readRecordHeader(bytes)
      end = Math.max(end, firstIndex + entries)
    }
    const snapshotChunk = ({ index, digest }: SnapshotHeader): void => {
      end = index
      version ??= digest
    }
    await store.recover({ snapshotChunk, record }, undefined, () => undefined)
  } finally {
    await store.close()
  }
  async function* backup(): AsyncGenerator<Uint8Array, void, void> {
    const source = await openReplicaStore(dir, identity)
    try {
      const takenAt = new Date(wallMs()).toISOString()
      yield* takeBackup(source.hold(), { takenAt, index: end, committed: false, version: version ?? UNKNOWN_VERSION })
    } finally {
      await source.close()
    }
  }
  return { meta, end, version, hasState: end > GENESIS_NEXT || meta.epoch > 0, backup }
}

async function readMeta(dir: string): Promise<ReplicaMeta> {
  const lock = await lockDataDir(dir, 'coppice recover')
  const path = join(dir, STORE_FILE)
  try {
    const used = (): ReturnType<typeof recordsIn> => recordsIn(join(dir, LOG_DIR))
    // Nothing is committed here, so no write can fail.
    const lmdb = openLmdb(path, { tables: TABLES, used, remedy: REMEDY, onFailure: () => undefined })
    try {
      return needMark(tablesOf(lmdb, path), 'meta')
    } finally {
      await lmdb.close()
    }
  } finally {
    lock.release()
  }
}
