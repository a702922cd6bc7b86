// The replicated state behind the etcd API (vkv/7). It stays empty, and writes skip it, until the
// first etcd operation enables it. From then on it follows the writes of both APIs.
//
//   settings:   u8 0 → u8 migrating · u53 compacted · u53 offset,  and the rows of grace.ts and quotas.ts
//   revisions:  key → u53 create revision · u53 version · [u53 mod revision of an imported key]
//   leases:     u8 0 · lease ID → u53 session,  and  u8 1 · session → lease ID
//
// A key that was written once has no row in `revisions`: its log index determines all three numbers.
import { readU53, Writer, writeU53, type Index } from '@coppice/protocol'
import { writeOrdered } from '../table/expiry-index.ts'
import { Table } from '../table/table.ts'
import { getInt64, setInt64 } from '../wire/etcd/int64.ts'
import type { KeyMeta, Revision } from '../wire/etcd/model.ts'
import { applySideRecord, legacyRecordOf, legacyCompaction, sideKeyOf } from './migrations/etcd-legacy.ts'
import type { Lifetimes } from './lifetimes/lifetimes.ts'

const SETTINGS_KEY = Uint8Array.of(0)
const BY_ID = 0
const BY_SESSION = 1
const LEASE_KEY_BYTES = 9

/** The size of a key's etcd fields in a history record. */
export const META_BYTES = 32

export function readMeta(b: Uint8Array, at: number, into: KeyMeta): void {
  into.createRevision = readU53(b, at)
  into.modRevision = readU53(b, at + 8)
  into.version = readU53(b, at + 16)
  into.lease = getInt64(b, at + 24)
}

export function writeMeta(meta: KeyMeta, to: Uint8Array, at: number): void {
  writeU53(to, at, meta.createRevision)
  writeU53(to, at + 8, meta.modRevision)
  writeU53(to, at + 16, meta.version)
  setInt64(to, at + 24, meta.lease)
}

export class EtcdState {
  readonly #settings: Table
  readonly #revisions = new Table()
  readonly #leases = new Table()
  readonly tables: readonly Table[]
  enabled = false
  /**
   * The index of the newest log entry that changed a key. After a snapshot is loaded, the index is recomputed from the
   * keys.
   */
  lastChange: Index = 0
  /**
   * Whether some keys may still have their etcd metadata in side keys, the ordinary keys in which earlier releases
   * stored that metadata.
   */
  #migrating = true
  #compacted: Revision = 0
  #offset = 0
  #settingsIndex: Index = 0
  readonly #keys: Table
  readonly #lifetimes: Lifetimes
  readonly #row = new Writer(32)
  readonly #leaseKey = new Uint8Array(LEASE_KEY_BYTES)
  readonly #meta: KeyMeta = { createRevision: 0, modRevision: 0, version: 0, lease: 0n }

  constructor(settings: Table, keys: Table, lifetimes: Lifetimes) {
    this.#settings = settings
    this.tables = [settings, this.#revisions, this.#leases]
    this.#keys = keys
    this.#lifetimes = lifetimes
  }

  /** The current revision. An empty store is at revision 1, as in etcd. */
  get revision(): Revision {
    return Math.max(1, this.lastChange) + this.#offset
  }

  /** The difference between a revision and its log index. It is 0 unless the keys were imported. */
  get offset(): number {
    return this.#offset
  }

  /** The number of etcd leases. Each has two rows. */
  get leaseCount(): number {
    return this.#leases.count / 2
  }

  get compacted(): Revision {
    return this.enabled ? this.#compacted : legacyCompaction(this.#keys)
  }

  /** The newest entry that a read of keys depends on. */
  get readDependency(): Index {
    return Math.max(this.lastChange, this.#settingsIndex)
  }

  /** Stores the given settings. The first call also enables the etcd state. */
  update(index: Index, changed: { migrating?: boolean; compacted?: Revision; offset?: number }): void {
    const row = this.#row
    row.reset()
    row.u8((changed.migrating ?? this.#migrating) ? 1 : 0)
    row.u53(changed.compacted ?? this.compacted)
    row.u53(changed.offset ?? this.#offset)
    this.#settings.put(this.#settings.find(SETTINGS_KEY, 0, 1), index, SETTINGS_KEY, 0, 1, row.buffer, 0, row.length)
    this.readSettings()
  }

  /** Must be called after the tables have been loaded from a snapshot. */
  readSettings(): void {
    const handle = this.#settings.find(SETTINGS_KEY, 0, 1)
    if (handle === 0) return
    const row = this.#settings.valueOf(handle)
    this.enabled = true
    this.#migrating = row[0] === 1
    this.#compacted = readU53(row, 1)
    this.#offset = readU53(row, 9)
    this.#settingsIndex = this.#settings.versionOf(handle)
  }

  /**
   * Writes the etcd metadata of the existing key b[start, end) to `into`. `handle` is the key's record in the table of
   * keys.
   */
  describe(handle: number, b: Uint8Array, start: number, end: number, into: KeyMeta): void {
    this.describeRevisions(handle, b, start, end, into)
    if (this.enabled)
      into.lease = this.#leases.count === 0 ? 0n : this.leaseOf(this.#lifetimes.sessionOf(b, start, end))
  }

  /** Like `describe`, for a caller that does not use the lease, which takes two further lookups. */
  describeRevisions(handle: number, b: Uint8Array, start: number, end: number, into: KeyMeta): void {
    const revisions = this.#revisions
    const index = this.#keys.versionOf(handle)
    into.createRevision = into.modRevision = index + this.#offset
    into.version = 1
    into.lease = 0n
    const row = revisions.count === 0 ? 0 : revisions.find(b, start, end)
    if (row !== 0) {
      const page = revisions.pageOf(row)
      const at = revisions.valueOffset(row)
      into.createRevision = readU53(page, at)
      into.version = readU53(page, at + 8)
      if (revisions.valueLengthOf(row) > 16) into.modRevision = readU53(page, at + 16)
    } else if (this.#migrating) this.#describeBySideKey(index, b.subarray(start, end), into)
  }

  /**
   * Updates the etcd metadata before log entry `index` writes a key. `handle` is the key's record, or 0 if the key is
   * new.
   */
  beforePut(handle: number, index: Index, b: Uint8Array, start: number, end: number): void {
    this.lastChange = index
    if (!this.enabled || handle === 0) return
    const meta = this.#meta
    this.describe(handle, b, start, end, meta)
    this.setRevisions(index, b, start, end, meta.createRevision, meta.version + 1)
  }

  /** Updates the etcd metadata after log entry `index` has removed a key. */
  afterRemove(index: Index, b: Uint8Array, start: number, end: number): void {
    this.lastChange = index
    const row = this.#revisions.count === 0 ? 0 : this.#revisions.find(b, start, end)
    if (row !== 0) this.#revisions.remove(row, index)
  }

  setRevisions(
    index: Index,
    b: Uint8Array,
    start: number,
    end: number,
    createRevision: Revision,
    version: number,
    importedModRevision?: Revision,
  ): void {
    const row = this.#row
    row.reset()
    row.u53(createRevision)
    row.u53(version)
    if (importedModRevision !== undefined) row.u53(importedModRevision)
    this.#revisions.put(this.#revisions.find(b, start, end), index, b, start, end, row.buffer, 0, row.length)
  }

  /** Returns the session of a lease, or 0 if there is no such lease. */
  sessionOf(id: bigint): Index {
    const handle = this.#findId(id)
    return handle === 0 ? 0 : readU53(this.#leases.pageOf(handle), this.#leases.valueOffset(handle))
  }

  /** Returns the lease ID of a session, or 0n if the session is not a lease. */
  leaseOf(session: Index): bigint {
    const handle = session === 0 ? 0 : this.#findSession(session)
    return handle === 0 ? 0n : getInt64(this.#leases.pageOf(handle), this.#leases.valueOffset(handle))
  }

  /** Returns the IDs of all leases in the order in which they were granted. */
  leaseIds(): bigint[] {
    const leases = this.#leases
    const ids: bigint[] = []
    leases.scan(Uint8Array.of(BY_SESSION), 0, 1, false, (handle) => ids.push(getInt64(leases.valueOf(handle), 0)) > 0)
    return ids
  }

  addLease(index: Index, id: bigint, session: Index): void {
    const value = new Uint8Array(8)
    writeU53(value, 0, session)
    this.#leases.put(this.#findId(id), index, this.#leaseKey, 0, LEASE_KEY_BYTES, value, 0, 8)
    setInt64(value, 0, id)
    this.#leases.put(this.#findSession(session), index, this.#leaseKey, 0, LEASE_KEY_BYTES, value, 0, 8)
  }

  /** Removes the etcd lease of a session, after the session has ended and its keys have been deleted. */
  afterSessionEnd(index: Index, session: Index): void {
    const id = this.#leases.count === 0 ? 0n : this.leaseOf(session)
    if (id === 0n) return
    this.#leases.remove(this.#findSession(session), index)
    this.#leases.remove(this.#findId(id), index)
  }

  #describeBySideKey(index: Index, key: Uint8Array, into: KeyMeta): void {
    const keys = this.#keys
    const name = sideKeyOf(key)
    const side = keys.find(name, 0, name.length)
    if (side !== 0 && keys.versionOf(side) === index) applySideRecord(legacyRecordOf(keys, side), into)
    // Look up the original key again. The caller goes on to call `Table.put` or `Table.remove`, which act on the key of
    // the last `find`.
    keys.find(key, 0, key.length)
  }

  #findId(id: bigint): number {
    this.#leaseKey[0] = BY_ID
    setInt64(this.#leaseKey, 1, id)
    return this.#leases.find(this.#leaseKey, 0, LEASE_KEY_BYTES)
  }

  #findSession(session: Index): number {
    this.#leaseKey[0] = BY_SESSION
    writeOrdered(this.#leaseKey, 1, session)
    return this.#leases.find(this.#leaseKey, 0, LEASE_KEY_BYTES)
  }
}
