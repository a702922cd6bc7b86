// The injected byte functions, plain and slow: enough for tests.
import { crc32 } from 'node:zlib'
import type { BytesPort } from '@coppice/protocol'

export const testBytes: BytesPort = {
  latin1: (b, start, end) => Buffer.from(b.buffer, b.byteOffset + start, end - start).toString('latin1'),
  writeLatin1: (target, text, offset) => {
    const from = Buffer.from(text, 'latin1')
    target.set(from, offset)
    return from.length
  },
  utf8: (b, start, end) => Buffer.from(b.buffer, b.byteOffset + start, end - start).toString('utf8'),
  writeUtf8: (target, text, offset) => {
    const from = Buffer.from(text, 'utf8')
    target.set(from, offset)
    return from.length
  },
  utf8Length: (text) => Buffer.byteLength(text),
  crc32: (b, start, end) => crc32(b.subarray(start, end)),
}
