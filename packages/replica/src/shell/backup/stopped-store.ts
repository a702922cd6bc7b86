// Reads the store of a replica that is not running, for `coppice recover`. It writes nothing.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { GENESIS_NEXT, readRecordHeader, type Index } from '@coppice/protocol'
import { wallMs } from '@coppice/runtime'
import type { ReplicaMeta, SnapshotHeader } from '../../core/stored.ts'
import { isPacked } from '../../core/journal/values/packing.ts'
import { STORE_FILE } from '../store/open-store.ts'
import { openReadOnlyStore } from '../store/read-only-store.ts'
import type { HeldStore } from '../store/storage.ts'
import { readTimeline } from '../store/time/timeline-file.ts'
import { UNKNOWN_VERSION } from './load-backup.ts'
import { takeBackup } from './take-backup.ts'

/** A store whose snapshot and log have been read and verified. */
export interface StoppedStore {
  readonly meta: ReplicaMeta
  /** The end of the durable log. */
  readonly end: Index
  /** False for a spare that never received anything. */
  readonly hasState: boolean
  /** The state machine version, if the store names it. A log that starts at genesis may not. */
  readonly version: string | undefined
  /** Everything on the disk as a format 1 backup, which lacks the values that are damaged. */
  backup(): AsyncIterable<Uint8Array>
  /** Reads all values and the history, and resolves with the first of the two of which `backup` would lack a part. */
  findLoss(): Promise<'values' | 'history' | undefined>
}

/** Returns undefined if the directory has no store. Rejects with a StartupError if the store is in use or damaged. */
export async function readStoppedStore(dir: string): Promise<StoppedStore | undefined> {
  if (!existsSync(join(dir, STORE_FILE))) return undefined
  const store = await openReadOnlyStore(dir)
  const { meta } = store
  let end = GENESIS_NEXT
  let { version } = meta
  const packedChunks = new Set<number>()
  let storedChunks = 0
  try {
    const record = (bytes: Uint8Array): void => {
      const { firstIndex, entries } = readRecordHeader(bytes)
      end = Math.max(end, firstIndex + entries)
    }
    const snapshotChunk = ({ index, digest }: SnapshotHeader, chunk: number, bytes: Uint8Array): void => {
      if (isPacked(bytes)) packedChunks.add(chunk)
      storedChunks++
      end = index
      version ??= digest
    }
    await store.replay({ snapshotChunk, record })
  } finally {
    await store.close()
  }
  async function* backup(): AsyncGenerator<Uint8Array, void, void> {
    const source = await openReadOnlyStore(dir)
    try {
      const takenAt = new Date(wallMs()).toISOString()
      yield* takeBackup(
        source.hold(),
        {
          takenAt,
          index: end,
          committed: false,
          timeline: readTimeline(dir, meta),
          version: version ?? UNKNOWN_VERSION,
        },
        true,
      )
    } finally {
      await source.close()
    }
  }
  async function findLoss(): ReturnType<StoppedStore['findLoss']> {
    if (storedChunks === 0) return undefined
    const source = await openReadOnlyStore(dir)
    let held: HeldStore | undefined
    try {
      held = source.hold()
      for (let chunk = 0; chunk < held.snapshot!.chunks; chunk++) {
        if (chunk < storedChunks && !packedChunks.has(chunk)) continue
        await held.readSnapshot(chunk)
        if (held.lostIn?.(chunk) !== undefined) return 'values'
      }
      return held.lacksHistory?.() === true ? 'history' : undefined
    } finally {
      held?.release()
      await source.close()
    }
  }
  return { meta, end, version, hasState: end > GENESIS_NEXT || meta.epoch > 0, backup, findLoss }
}
