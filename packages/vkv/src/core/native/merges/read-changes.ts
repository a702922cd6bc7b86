// The query for the changes of a mergeable value since a version. The reply also reports, as `lineage`, whether that
// version is part of the key's history. A client with an offline copy uses this to detect that the store was restored
// from a backup.
//
//   query:  u8 kind · u8 flags · u53 version · u32 stamp · u16 n · key
//   reply:  u8 lineage · u8 flags · u32 stamp · [u32 n · n × (u32 stamp · u32 n · patch)] · reply of read-mergeable.ts
//
// A reply with patches leaves out the value.
import { Reader, readU32, readU53, Writer, type BytesPort, type Index, type TextPort } from '@coppice/protocol'
import type { StoredChanges } from '@coppice/mergeable/core'
import type { KeyStore } from '../../store/key-store.ts'
import { Trail } from '../../store/trail.ts'
import { writeKey } from '../../wire/operation-parts.ts'
import { QUERY_MERGEABLE_SINCE, SINCE_HEAD_BYTES } from '../../wire/queries/queries.ts'
import { decodeMergeable, type FoundMergeable, writeMergeable, writeMergeableHead } from './read-mergeable.ts'

/** In a query and in a reply: the stamp is valid. */
const FLAG_STAMP = 1
/** In a query: the whole value is wanted. */
const FLAG_WHOLE = 2
/** In a reply: the reply has patches instead of the value. */
const FLAG_PATCHES = 2

/**
 * The possible answers to whether the key's history includes the version that the reader has. The answer is `unknown`
 * if that version is too old to check.
 */
const LINEAGES = ['included', 'lost', 'unknown'] as const
type Lineage = (typeof LINEAGES)[number]

export function encodeGetChanges(
  key: Uint8Array,
  version: Index,
  stamp: number | undefined,
  whole: boolean,
): Uint8Array {
  const w = new Writer(SINCE_HEAD_BYTES + key.length)
  w.u8(QUERY_MERGEABLE_SINCE)
  w.u8((stamp === undefined ? 0 : FLAG_STAMP) | (whole ? FLAG_WHOLE : 0))
  w.u53(version)
  w.u32(stamp ?? 0)
  writeKey(w, key)
  return w.view()
}

/**
 * Answers a valid query for the changes of a mergeable value, and returns the version on which the answer depends.
 * `hasStamps` is false before vkv/7, which keeps no checksums of a key's history.
 */
export function readChanges(
  { keys, merges }: KeyStore,
  hasStamps: boolean,
  bytes: BytesPort,
  b: Uint8Array,
  start: number,
  end: number,
  out: Writer,
): Index {
  const flags = b[start + 1]!
  const since = readU53(b, start + 2)
  const stamp = (flags & FLAG_STAMP) === 0 ? undefined : readU32(b, start + 10)
  const key = b.subarray(start + SINCE_HEAD_BYTES, end)
  const handle = keys.find(key, 0, key.length)
  const version = handle === 0 ? keys.missingVersion() : keys.versionOf(handle)
  const info = merges.find(key, 0, key.length)
  const trail = info === undefined ? Trail.EMPTY : merges.trailOf(key, version)
  // For a missing key, `version` is at least the index of its deletion.
  const lineage = since === 0 ? 'included' : since > version ? 'lost' : lineageIn(trail, since, stamp)
  // Send patches only if the reader has sent a stamp (a checksum of the key's history). Without a stamp, the reader may
  // have a different value with the same version number.
  const wantsPatches = lineage === 'included' && stamp !== undefined && (flags & FLAG_WHOLE) === 0
  const patches = wantsPatches && info !== undefined ? merges.patchesSince(key, info, since, version) : undefined
  out.u8(LINEAGES.indexOf(lineage))
  out.u8((hasStamps ? FLAG_STAMP : 0) | (patches === undefined ? 0 : FLAG_PATCHES))
  out.u32(trail.stamp)
  if (patches === undefined) {
    writeMergeable(keys, handle, info, bytes, out)
    return version
  }
  out.u32(patches.length)
  for (const [i, patch] of patches.entries()) {
    out.u32(trail.stampAt(trail.length - patches.length + i))
    out.bytes(patch)
  }
  writeMergeableHead(keys, handle, info, bytes, out)
  return version
}

function lineageIn(trail: Trail, version: Index, stamp: number | undefined): Lineage {
  if (!trail.covers(version)) return 'unknown'
  return trail.has(version, stamp) ? 'included' : 'lost'
}

interface FoundChanges {
  readonly lineage: Lineage
  readonly stamp: number | undefined
  readonly changes: StoredChanges['changes'] | undefined
  /** Undefined if the key is missing. Its value is empty if there are `changes`. */
  readonly found: FoundMergeable | undefined
}

export function decodeChanges(reply: Uint8Array, text: TextPort): FoundChanges {
  const r = new Reader(reply)
  const lineage = LINEAGES[r.u8()] ?? 'unknown'
  const flags = r.u8()
  const stamp = r.u32()
  const changes = []
  for (let n = (flags & FLAG_PATCHES) === 0 ? 0 : r.u32(); n > 0; n--)
    changes.push({ stamp: r.u32(), patch: text.decode(r.bytes()) })
  return {
    lineage,
    stamp: (flags & FLAG_STAMP) === 0 ? undefined : stamp,
    changes: (flags & FLAG_PATCHES) === 0 ? undefined : changes,
    found: decodeMergeable(r.rest(), text),
  }
}
