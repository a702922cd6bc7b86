// Opens the store in a data directory, or formats a new one. A directory that does not belong to this replica is
// rejected with the reason. A new store gets a random storeId, so an empty store can never take the place of a lost one
// (PROTOCOL P7).
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import {
  firstStoreOf,
  storeIdWithin,
  type ClusterId,
  type GroupName,
  type NodeId,
  type StoreId,
} from '@coppice/protocol'
import { randomId } from '@coppice/runtime'
import { loadLmdb, STORE_NAMES, lockDataDir, StartupError } from '@coppice/runtime/server'
import { formatMeta } from '../../core/storage/meta.ts'
import { recordsIn, SegmentFiles } from '../log/segment-files.ts'
import { VALUES_DIR } from '../values/value-files.ts'
import { loadNativeCrc } from './checksums.ts'
import { DiskStore } from './disk-store.ts'
import { JOURNAL_DIR } from './journal/journal-files.ts'
import { FRESH_MANIFEST } from './lmdb/manifest.ts'
import { ShrinkableLmdb } from './lmdb/shrinkable-lmdb.ts'
import {
  damaged,
  needMark,
  putMark,
  readMark,
  REMEDY,
  STORE_FORMAT,
  STORE_KIND,
  SWITCHED_STORE_FORMAT,
  VALUES_STORE_FORMAT,
} from './lmdb/store-metadata.ts'
import { SYSTEM_PORTS, type StorePorts } from './store-ports.ts'
import { StoreSpace } from './store-space.ts'
import { TABLES, tablesOf, type StoreTables } from './lmdb/store-tables.ts'

/** The lmdb file in a data directory, which holds the metadata and the snapshots. */
export const STORE_FILE = STORE_NAMES.replica
/** Directory of the log's segments. */
export const LOG_DIR = 'log'

/** Whether an entry of a group's directory belongs to its store. lmdb keeps further files beside its own. */
export function isStoreFile(name: string): boolean {
  return [LOG_DIR, JOURNAL_DIR, VALUES_DIR].includes(name) || name.startsWith(STORE_FILE)
}

/** Identifies the replica whose store is opened. */
export interface StoreIdentity {
  readonly id: NodeId
  readonly group: GroupName
  /** If set, the store of any other cluster is rejected. */
  readonly clusterId?: ClusterId | undefined
  /** For an additional group, the store id of the first group in the same process. */
  readonly within?: StoreId | undefined
}

/**
 * Locks the directory for this process and opens its store. Rejects with a StartupError that says why it cannot be
 * used.
 */
export async function openReplicaStore(dataDir: string, identity: StoreIdentity): Promise<DiskStore> {
  await loadLmdb()
  await loadNativeCrc()
  const lock = await lockDataDir(dataDir, `replica ${identity.id}`, isStoreFile)
  let store: DiskStore | undefined
  lock.onLost = (reason) => store?.fail(reason)
  try {
    refuseOtherStores(dataDir)
    const opened = await openStoreOn(SYSTEM_PORTS, dataDir, identity, newStoreId(identity), () => lock.release())
    store = opened
    lock.watchFiles(
      () => opened.openFiles,
      () => void opened.scrub.look(),
    )
    return opened
  } catch (error) {
    lock.release()
    throw error
  }
}

/**
 * Opens the store in an existing directory that nobody else uses, and rejects like `openReplicaStore`. A new store gets the id
 * `storeId`. `release` is called when the store has closed its files.
 */
export async function openStoreOn(
  ports: StorePorts,
  dataDir: string,
  identity: StoreIdentity,
  storeId: StoreId,
  release: () => void = () => undefined,
): Promise<DiskStore> {
  const path = join(dataDir, STORE_FILE)
  let store: DiskStore | undefined
  const { promise: failed, reject } = Promise.withResolvers<never>()
  const onFailure = (reason: string): void => {
    store?.fail(`${path}: ${reason}`)
    reject(new StartupError('STORE_UNUSABLE', `store ${path} cannot be opened: ${reason}`))
  }
  // Once the store is open, it reports its own failures.
  failed.catch(() => undefined)
  const logDir = join(dataDir, LOG_DIR)
  const space = new StoreSpace(ports)
  // The store's own snapshots and their metadata free space. The snapshot of another replica only takes it.
  const retry = (transact: () => Promise<void>) => space.retry(path, transact, () => store?.unfinished === undefined)
  const used = () => recordsIn(ports.fs, logDir)
  const lmdb = await ShrinkableLmdb.open(ports, path, { tables: TABLES, onFailure, retry, used, remedy: REMEDY })
  const tables = tablesOf(lmdb, path)
  try {
    if (isFresh(tables)) {
      if (lmdb.wasWritten) throw damaged(path, 'the store is empty, although transactions were written to it')
      const formatted = new Promise<void>((resolve) => lmdb.commit(() => format(tables, identity, storeId), resolve))
      await Promise.race([formatted, failed])
    }
    refuseForeign(tables, dataDir, identity)
    const files = new SegmentFiles(ports, logDir, needMark(tables, 'meta').storeId, space)
    store = await Promise.race([DiskStore.open(lmdb, tables, files, release), failed])
    return store
  } catch (error) {
    await lmdb.close()
    throw asStartupError(path, error)
  }
}

/**
 * Throws if the directory holds another kind of store. Such a directory belongs to another server, so the path is
 * probably mistyped.
 */
function refuseOtherStores(dataDir: string): void {
  if (existsSync(join(dataDir, STORE_FILE))) return
  const other = readdirSync(dataDir).find((name) => name === STORE_NAMES.config || /\.(lmdb|mdb)$/.test(name))
  if (other === undefined) return
  throw new StartupError(
    'STORE_UNUSABLE',
    `data directory ${dataDir} holds another server's store (${other}); give this replica a directory of its own`,
  )
}

/**
 * True if the store was never formatted, or the process exited before the formatting was durable. It then has no other
 * data either.
 */
function isFresh(t: StoreTables): boolean {
  return [t.marks, t.chunks].every((table) => table.keys({ limit: 1 }).length === 0)
}

function newStoreId({ within }: StoreIdentity): StoreId {
  // Half of a random id is enough to distinguish two stores, because it is combined with the store id of the process's
  // first group.
  return within === undefined ? randomId() : storeIdWithin(within, randomId().slice(0, 16))
}

function format(t: StoreTables, { id, group }: StoreIdentity, storeId: StoreId): void {
  putMark(t, 'format', { kind: STORE_KIND, format: STORE_FORMAT })
  putMark(t, 'meta', formatMeta({ id, group, storeId }))
  putMark(t, 'manifest', FRESH_MANIFEST)
  putMark(t, 'log', { end: null, mixed: 0, prepared: 0 })
}

const refusalOf =
  (dataDir: string) =>
  (what: string): never => {
    throw new StartupError('STORE_UNUSABLE', `data directory ${dataDir} ${what}`)
  }

export function refuseOtherFormats(t: StoreTables, dataDir: string): void {
  const refuse = refusalOf(dataDir)
  const found = readMark(t, 'format')
  if (found === undefined) throw damaged(t.path, 'the metadata entry "format" is missing')
  if (found.kind !== STORE_KIND) refuse(`holds a store of kind "${found.kind}", not the store of a replica`)
  if (![STORE_FORMAT, SWITCHED_STORE_FORMAT, VALUES_STORE_FORMAT].includes(found.format)) {
    refuse(
      `has store format ${found.format}; this version of Coppice reads formats ${STORE_FORMAT} to ${VALUES_STORE_FORMAT}`,
    )
  }
}

function refuseForeign(t: StoreTables, dataDir: string, identity: StoreIdentity): void {
  const refuse = refusalOf(dataDir)
  refuseOtherFormats(t, dataDir)
  const meta = needMark(t, 'meta')
  if (meta.id !== identity.id) refuse(`belongs to replica "${meta.id}", not to "${identity.id}"`)
  if (meta.group !== identity.group) refuse(`belongs to group "${meta.group}", not to "${identity.group}"`)
  const { clusterId, within } = identity
  if (within !== undefined && firstStoreOf(meta.storeId) !== within)
    refuse(
      `belongs to earlier data of ${identity.id} that has been replaced: move the store out of the data directory, and the replica will copy the state from the group`,
    )
  // An empty cluster id means that the store is formatted, but no config service has assigned it a cluster yet.
  if (clusterId !== undefined && clusterId !== '' && meta.clusterId !== '' && meta.clusterId !== clusterId) {
    refuse(`belongs to cluster ${meta.clusterId}, not to ${clusterId}`)
  }
}

export function asStartupError(path: string, error: unknown): StartupError {
  if (error instanceof StartupError) return error
  // An operating system error, such as a full disk or a missing permission, says nothing about the store's contents.
  if (error instanceof Error && 'syscall' in error)
    return new StartupError('STORE_UNUSABLE', `store ${path} cannot be opened: ${error.message}`, error)
  // Any other error is lmdb's report of corrupt pages.
  return damaged(path, (error as Error).message)
}
