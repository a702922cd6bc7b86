// Encoders and decoders of the log and snapshot chunks of a state transfer (PROTOCOL 5).
import { type Reader, Writer } from '../encoding/bytes.ts'
import type { LineageEntry } from '../formats/lineage.ts'
import type { Message } from '../messages/index.ts'
import type { TextPort } from '../contracts/ports.ts'
import { KIND_LOG_CHUNK, KIND_SNAPSHOT_CHUNK, KIND_VERSIONED_SNAPSHOT_CHUNK } from './kinds.ts'

export function encodeLogChunk(message: Extract<Message, { kind: 'logChunk' }>): Uint8Array {
  const w = new Writer(32 + message.records.length)
  w.u8(KIND_LOG_CHUNK)
  w.u53(message.token)
  w.u53(message.from)
  w.u53(message.next)
  w.u8(message.end ? 1 : 0)
  w.raw(message.records)
  return w.view()
}

export function decodeLogChunk(r: Reader): Message {
  const token = r.u53()
  const from = r.u53()
  const next = r.u53()
  const end = r.u8() !== 0
  return { kind: 'logChunk', token, from, next, end, records: r.rest() }
}

export function encodeSnapshotChunk(message: Extract<Message, { kind: 'snapshotChunk' }>, text: TextPort): Uint8Array {
  const w = new Writer(128 + message.lineage.length * 12 + message.bytes.length)
  w.u8(message.version === undefined ? KIND_SNAPSHOT_CHUNK : KIND_VERSIONED_SNAPSHOT_CHUNK)
  w.u53(message.token)
  if (message.version !== undefined) w.bytes(text.encode(message.version))
  w.bytes(text.encode(message.snapshotId))
  w.u53(message.index)
  w.u32(message.lineage.length)
  for (const [epoch, start] of message.lineage) {
    w.u32(epoch)
    w.u53(start)
  }
  w.u32(message.chunk)
  w.u32(message.chunks)
  w.u53(message.totalBytes)
  w.u32(message.crc)
  w.raw(message.bytes)
  return w.view()
}

export function decodeSnapshotChunk(r: Reader, text: TextPort, kind: number): Message {
  const token = r.u53()
  const version = kind === KIND_SNAPSHOT_CHUNK ? {} : { version: text.decode(r.bytes()) }
  const snapshotId = text.decode(r.bytes())
  const index = r.u53()
  const n = r.u32()
  const lineage: LineageEntry[] = []
  for (let i = 0; i < n; i++) lineage.push([r.u32(), r.u53()])
  const chunk = r.u32()
  const chunks = r.u32()
  const totalBytes = r.u53()
  const crc = r.u32()
  return {
    kind: 'snapshotChunk',
    token,
    snapshotId,
    index,
    lineage,
    chunk,
    chunks,
    totalBytes,
    ...version,
    crc,
    bytes: r.rest(),
  }
}
