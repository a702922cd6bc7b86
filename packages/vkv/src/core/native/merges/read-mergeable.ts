// The reply to a get that includes the mergeable type of the value.
//
//   u8 found · [u53 version · u32 typeVersion · u16 n · type · value]      an ordinary value has an empty type
import { Reader, type BytesPort, type Index, type TextPort, type Writer } from '@coppice/protocol'
import type { KeyInfo } from '../../store/merge-table.ts'
import type { Table } from '../../table/table.ts'
import { writeU16 } from '../../wire/operation-parts.ts'

/** A value with its type. `value` is a view into the reply. */
export interface FoundMergeable {
  readonly version: Index
  readonly typeVersion: number
  /** Empty for an ordinary value. */
  readonly type: string
  readonly value: Uint8Array
}

export function writeMergeable(
  keys: Table,
  handle: number,
  info: KeyInfo | undefined,
  bytes: BytesPort,
  out: Writer,
): void {
  writeMergeableHead(keys, handle, info, bytes, out)
  if (handle !== 0) keys.writeValue(handle, out)
}

/** Writes everything but the value. */
export function writeMergeableHead(
  keys: Table,
  handle: number,
  info: KeyInfo | undefined,
  bytes: BytesPort,
  out: Writer,
): void {
  out.u8(handle === 0 ? 0 : 1)
  if (handle === 0) return
  out.u53(keys.versionOf(handle))
  const { type, typeVersion } = info ?? { type: '', typeVersion: 0 }
  out.u32(typeVersion)
  writeU16(out, bytes.utf8Length(type))
  const at = out.grow(bytes.utf8Length(type))
  bytes.writeUtf8(out.buffer, type, at)
}

/** Returns undefined if the key is missing. */
export function decodeMergeable(reply: Uint8Array, text: TextPort): FoundMergeable | undefined {
  const r = new Reader(reply)
  if (r.u8() === 0) return undefined
  const version = r.u53()
  const typeVersion = r.u32()
  const length = r.u8() | (r.u8() << 8)
  const at = r.skip(length)
  return { version, typeVersion, type: text.decode(reply.subarray(at, at + length)), value: r.rest() }
}
