// Reads the data that the etcd gateway of vkv/6 and earlier kept in ordinary keys and sessions:
//
//   \0etcd/key/KEY     JSON with `create`, `version` and `lease`, valid while it has the same log index as KEY
//   \0etcd/lease/ID    bound to the session of a lease whose ID the client chose
//   \0etcd/compacted   the revision of the last compaction, in decimal
//
// Any client could write these keys, so no parser here throws.
import type { Index } from '@coppice/protocol'
import type { Table } from '../../table/table.ts'
import type { KeyMeta } from '../../wire/etcd/model.ts'
import { ascii, RESERVED_START } from '../../wire/etcd/reserved-keys.ts'
import type { Lifetimes } from '../lifetimes/lifetimes.ts'
import { decodeSession } from '../lifetimes/session-table.ts'

export const SIDE_KEY_PREFIX = ascii('\0etcd/key/')
const COMPACTED_KEY = ascii('\0etcd/compacted')

/** The maximum size, in bytes, of a session name or of the metadata that an earlier release stored for a key. */
const MAX_TEXT_BYTES = 256

export function sideKeyOf(key: Uint8Array): Uint8Array {
  const name = new Uint8Array(SIDE_KEY_PREFIX.length + key.length)
  name.set(SIDE_KEY_PREFIX)
  name.set(key, SIDE_KEY_PREFIX.length)
  return name
}

/**
 * Parses the JSON metadata that an earlier release stored for a key, and copies the fields that are present into
 * `meta`.
 */
export function applySideRecord(record: Uint8Array, meta: KeyMeta): void {
  const text = textOf(record)
  meta.createRevision = Number(/"create":(\d{1,15})\b/.exec(text)?.[1] ?? meta.createRevision)
  meta.version = Number(/"version":(\d{1,15})\b/.exec(text)?.[1] ?? meta.version)
  meta.lease = BigInt.asIntN(64, BigInt(/"lease":"(\d{1,19})"/.exec(text)?.[1] ?? meta.lease))
}

/** Returns the value of a reserved key. A longer one than earlier releases wrote means nothing, and is not read. */
export function legacyRecordOf(keys: Table, handle: number): Uint8Array {
  return keys.valueLengthOf(handle) > MAX_TEXT_BYTES ? new Uint8Array(0) : keys.valueOf(handle)
}

export function legacyCompaction(keys: Table): number {
  const handle = keys.find(COMPACTED_KEY, 0, COMPACTED_KEY.length)
  return handle === 0 ? 0 : Number(/^\d{1,15}$/.exec(textOf(legacyRecordOf(keys, handle)))?.[0] ?? 0)
}

/** Maps the ID of every lease to its session. */
export function legacyLeases(sessions: Table, lifetimes: Lifetimes): Map<bigint, Index> {
  const leases = new Map<bigint, Index>()
  sessions.scan(RESERVED_START, 0, 0, false, (handle) => {
    const { id: session, name, ttlMs } = decodeSession(sessions.keyOf(handle), sessions.valueOf(handle))
    const [matched, chosen] = /^etcd lease(?: ([1-9]\d{0,18}))?$/.exec(textOf(name)) ?? []
    if (matched === undefined || ttlMs % 1_000 !== 0) return true
    if (chosen === undefined) leases.set(generatedId(session, ttlMs / 1_000), session)
    else {
      const key = ascii(`\0etcd/lease/${chosen}`)
      if (lifetimes.sessionOf(key, 0, key.length) === session) leases.set(BigInt.asIntN(64, BigInt(chosen)), session)
    }
    return true
  })
  return leases
}

/**
 * Returns the lease ID that earlier releases generated for a session. Bit 62 is set, and is followed by 46 bits of the
 * session ID and 16 bits of TTL. The TTL is in seconds, or in minutes if the highest of its 16 bits is set.
 */
function generatedId(session: Index, ttlSeconds: number): bigint {
  const code = ttlSeconds < 0x8000 ? ttlSeconds : 0x8000 | (Math.floor(ttlSeconds / 60) & 0x7fff)
  return (1n << 62n) | (BigInt(session) << 16n) | BigInt(code)
}

function textOf(bytes: Uint8Array): string {
  return bytes.length > MAX_TEXT_BYTES ? '' : String.fromCharCode(...bytes)
}
