// The small values that are stored next to the log: the kind of store, the replica's durable metadata, the manifest and
// the log metadata. Each value has its own checksum. The index at which the log ends is recorded whenever any other
// value is written, and at a clean shutdown. Recovery uses that index to detect a log that has silently lost records.
// Other replicas must never copy from a store that has lost acknowledged data.
import { Reader, Writer, type Index } from '@coppice/protocol'
import { nodeText } from '@coppice/runtime'
import { StartupError, type LmdbKey, type LmdbTable } from '@coppice/runtime/server'
import type { ReplicaMeta } from '../../../core/stored.ts'
import { checkManifest, type Manifest } from './manifest.ts'
import { sealJson, verifyChecksum, withChecksum } from './checksummed-bytes.ts'
import type { StoreTables } from './store-tables.ts'

/** Version of the layout of store-tables.ts and of the values in it. */
export const STORE_FORMAT = 2
/** The format of a store whose group has switched its version. */
export const SWITCHED_STORE_FORMAT = 3
/** The format of a store whose snapshots name value files. */
export const VALUES_STORE_FORMAT = 4
export const STORE_KIND = 'coppice-replica'

/** The metadata about the log's segment files that is stored in lmdb. */
export interface LogMark {
  /** The end of the log when this value was stored; the log may have grown since. Null if the log had no records. */
  readonly end: Index | null
  /** The sequence number of the last completed write that contained both log records and metadata. */
  readonly mixed: number
  /** The highest segment number whose file has been durably prepared. */
  readonly prepared: number
}

interface Marks {
  format: { readonly kind: string; readonly format: number }
  meta: ReplicaMeta
  manifest: Manifest
  log: LogMark
}
type MarkName = keyof Marks
type StoredSnapshot = NonNullable<Manifest['snapshot']>

/** Stores a metadata value with a checksum. Must be called inside a commit. */
export function putMark<N extends MarkName>(t: StoreTables, name: N, value: Marks[N]): void {
  t.marks.put(name, sealJson(value))
}

/** The remedy for a corrupt store. The directory may hold the only copy of other groups, so it must not be deleted. */
export const REMEDY =
  'This store cannot be trusted and is not used. If the group has other members, move this data directory elsewhere, and ' +
  'keep it until all groups serve again: the server then registers as a new one and copies the state from its peers.'

/** The error for data on disk that cannot be trusted. It names the location and the remedy. */
export function damaged(path: string, what: string): StartupError {
  return new StartupError('STORE_UNUSABLE', `${path}: ${what}. ${REMEDY}`)
}

export function readMark<N extends MarkName>(t: StoreTables, name: N): Marks[N] | undefined {
  const bytes = readVerified(t, name)
  return bytes === undefined ? undefined : (JSON.parse(Buffer.from(bytes).toString('utf8')) as Marks[N])
}

/** The entries that describe the journal of a snapshot: its mark, and the summaries of its blocks. */
type JournalEntry = 'journal' | 'summaries'

/** Stores an entry about the journal. Must be called inside a commit. */
export function putJournalMark(t: StoreTables, name: JournalEntry, snapshotId: string, mark: Uint8Array): void {
  const w = new Writer(128 + mark.length)
  w.bytes(nodeText.encode(snapshotId))
  w.raw(mark)
  t.marks.put(name, withChecksum(w.view()))
}

/**
 * Returns the entry of this snapshot. In a store of an older release, it may be that of an earlier snapshot.
 */
export function readJournalMark(
  t: StoreTables,
  name: JournalEntry,
  snapshotId: string | undefined,
): Uint8Array | undefined {
  const bytes = readVerified(t, name)
  if (bytes === undefined) return undefined
  const r = new Reader(new Uint8Array(bytes))
  return nodeText.decode(r.bytes()) === snapshotId ? r.rest() : undefined
}

function readVerified(t: StoreTables, name: string): Uint8Array | undefined {
  const entry = readEntry(t.marks, name)
  if (typeof entry === 'string') throw damaged(t.path, `the metadata entry "${name}" is damaged (${entry})`)
  return entry
}

/** Returns a value without its checksum, undefined if it is missing, or else what is wrong with it. */
export function readEntry(table: LmdbTable, key: LmdbKey): Uint8Array | string | undefined {
  try {
    const sealed = table.get(key)
    return sealed && (verifyChecksum(sealed) ?? 'its checksum does not match')
  } catch (error) {
    return (error as Error).message
  }
}

/** Returns a chunk of a snapshot, or else what is wrong with it. */
export function readChunk(t: StoreTables, snapshot: StoredSnapshot, chunk: number): Uint8Array | string {
  const entry = readEntry(t.chunks, [snapshot.slot, chunk])
  if (entry instanceof Uint8Array) return entry
  const problem = entry === undefined ? 'missing' : `damaged (${entry})`
  return `chunk ${chunk} of ${snapshot.header.chunks} of snapshot ${snapshot.header.snapshotId} is ${problem}`
}

export function needChunk(t: StoreTables, snapshot: StoredSnapshot, chunk: number): Uint8Array {
  const bytes = readChunk(t, snapshot, chunk)
  if (typeof bytes === 'string') throw damaged(t.path, bytes)
  return bytes
}

export function needMark<N extends MarkName>(t: StoreTables, name: N): Marks[N] {
  const value = readMark(t, name)
  if (value === undefined) throw damaged(t.path, `the metadata entry "${name}" is missing`)
  return value
}

export function readManifest(t: StoreTables): Manifest {
  const manifest = needMark(t, 'manifest')
  try {
    checkManifest(manifest)
  } catch (error) {
    throw damaged(t.path, `the snapshot manifest is inconsistent (${(error as Error).message})`)
  }
  return manifest
}
