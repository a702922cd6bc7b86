// Writes the JSON lines of `kv export` and `recover --export`. The first line announces the last one, which counts the
// keys between them, so `kv import` notices a file that was cut off anywhere.
import { isUtf8 } from 'node:buffer'
import type { KeyRecord } from '@coppice/vkv/internal'
import { jsonText } from '../../base/terminal.ts'

export const FIRST_EXPORT_LINE = '{"coppiceExport":"begin"}\n'

export function lastExportLine(keys: number): string {
  return `{"coppiceExport":"end","keys":${keys}}\n`
}

/** `version` is only for the reader's information. A key that has just expired gets the shortest ttl. */
export function exportLine(record: KeyRecord, version?: number): string {
  const { key, value, ttlMs, expiresAt, session, mergeable } = record
  const lifetime = ttlMs !== undefined && {
    ttlMs: Math.max(1, ttlMs),
    expiresAt: expiresAt === undefined ? undefined : new Date(expiresAt).toISOString(),
  }
  return `${jsonText({ ...field('key', key), ...field('value', value), ...lifetime, session, ...mergeable, version })}\n`
}

export function deletionLine(key: Uint8Array, version: number): string {
  return `${jsonText({ ...field('key', key), deleted: true, version })}\n`
}

/** Bytes that are not UTF-8 go into the field `keyBase64` or `valueBase64`. */
function field(name: string, bytes: Uint8Array): Record<string, string> {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  return isUtf8(buffer) ? { [name]: buffer.toString() } : { [`${name}Base64`]: buffer.toString('base64') }
}
