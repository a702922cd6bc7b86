// The watch view through which a replica sends etcd's events, already in the encoding that gRPC clients receive.
//
//   view:    u8 flags · u53 index without previous values · u32 n · key · u32 n · range end
//   change:  the topic is the u53 revision; the payload is one field `events` of etcd's WatchResponse
import { DecodeError, MAX_KEY_BYTES, Reader, Writer, type Index } from '@coppice/protocol'
import type { KeyRange, KeyValue } from './model.ts'
import { headBytes, LENGTH_DELIMITED, protobufBytes, VARINT, writeHead, writeProtobuf } from './protobuf.ts'
import type { KeyEvent } from './replies.ts'

/** The kind of a change that is an event. */
export const CHANGE_EVENT = 0
/** The kind of a change whose record alone does not determine its event. The watcher must ask with a query. */
export const CHANGE_UNRESOLVED = 1

/** The events that a watcher wants. */
export interface EventFilter extends KeyRange {
  readonly prevKv: boolean
  readonly noPut: boolean
  readonly noDelete: boolean
  /** A compaction at this entry has removed the previous values of its events, as in etcd. 0 for none. */
  readonly compactedAt: Index
}

export function encodeEventFilter({ key, rangeEnd, prevKv, noPut, noDelete, compactedAt }: EventFilter): Uint8Array {
  const w = new Writer(64)
  w.u8(Number(prevKv) | (Number(noPut) << 1) | (Number(noDelete) << 2))
  w.u53(compactedAt)
  // Further bytes cannot change how a bound compares with a key.
  for (const bound of [key, rangeEnd]) w.bytes(bound.subarray(0, MAX_KEY_BYTES + 1))
  return w.view()
}

/** Returns undefined if the view is malformed. The result refers to its bytes. */
export function decodeEventFilter(view: Uint8Array): EventFilter | undefined {
  try {
    const r = new Reader(view)
    const [flags, compactedAt, key, rangeEnd] = [r.u8(), r.u53(), r.bytes(), r.bytes()]
    r.finish()
    if (flags > 7) return undefined
    return { key, rangeEnd, compactedAt, prevKv: (flags & 1) > 0, noPut: (flags & 2) > 0, noDelete: (flags & 4) > 0 }
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}

/** Appends an event in protobuf. The field numbers are those of etcd's WatchResponse and Event. */
export function writeEvent(out: Writer, { type, kv, prevKv }: KeyEvent): void {
  writeHead(out, 11, LENGTH_DELIMITED, headBytes(type) + sizeOf(kv) + (prevKv === undefined ? 0 : sizeOf(prevKv)))
  writeHead(out, 1, VARINT, type)
  writeProtobuf(out, 2, kv)
  if (prevKv !== undefined) writeProtobuf(out, 3, prevKv)
}

function sizeOf(kv: KeyValue): number {
  return protobufBytes(kv, kv.key.length, kv.value.length)
}
