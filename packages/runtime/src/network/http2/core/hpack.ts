// Header compression (RFC 7541). The decoder is complete. The encoder writes only literals, so it has no state, and a
// header block can be encoded once and sent on any connection.
import { Writer } from '@coppice/protocol'
import { ConnectionError, ErrorCode } from './frames.ts'
import { decodeHuffman, latin1Of } from './huffman.ts'

/** The default of SETTINGS_HEADER_TABLE_SIZE, which this server does not change. */
const MAX_TABLE_BYTES = 4_096
const FIELD_OVERHEAD_BYTES = 32
/** The instruction that sets the size of the dynamic table to 0. */
export const EMPTY_TABLE = 0x20

const VALID_NAME = /^:?[!-9;-@[-~]+$/
// oxlint-disable-next-line no-control-regex
const INVALID_VALUE = /[\0\r\n]|^[ \t]|[ \t]$/

/** A header. Its strings hold one byte in each character. */
export class Field {
  readonly name: string
  readonly value: string
  /** The size as RFC 7541, section 4.1 counts it. */
  readonly size: number
  /** Whether RFC 9113, section 8.2.1 allows the characters. It is computed once, however often the field is indexed. */
  readonly isValid: boolean

  constructor(name: string, value: string, isValidName = VALID_NAME.test(name)) {
    this.name = name
    this.value = value
    this.size = name.length + value.length + FIELD_OVERHEAD_BYTES
    this.isValid = isValidName && !INVALID_VALUE.test(value)
  }
}

const STATIC_TABLE: readonly Field[] = `:authority :method=GET :method=POST :path=/ :path=/index.html :scheme=http
  :scheme=https :status=200 :status=204 :status=206 :status=304 :status=400 :status=404 :status=500 accept-charset
  accept-encoding=gzip,_deflate accept-language accept-ranges accept access-control-allow-origin age allow authorization
  cache-control content-disposition content-encoding content-language content-length content-location content-range
  content-type cookie date etag expect expires from host if-match if-modified-since if-none-match if-range
  if-unmodified-since last-modified link location max-forwards proxy-authenticate proxy-authorization range referer
  refresh retry-after server set-cookie strict-transport-security transfer-encoding user-agent vary via www-authenticate`
  .split(/\s+/)
  .map((entry) => entry.replace('_', ' ').split('='))
  .map(([name, value = '']) => new Field(name!, value))

export class HeaderDecoder {
  /** The dynamic table, newest entry first. Invariant: `#tableBytes` is its size, and at most `#maxTableBytes`. */
  readonly #table: Field[] = []
  #tableBytes = 0
  #maxTableBytes = MAX_TABLE_BYTES
  /** The position in the block that is being decoded. */
  #at = 0

  /** Decodes the complete header block b[start, end). Throws a ConnectionError if it is malformed. */
  decode(b: Uint8Array, start: number, end: number): Field[] {
    const fields: Field[] = []
    for (this.#at = start; this.#at < end;) {
      const first = b[this.#at]!
      if (first >= 0x80) fields.push(this.#entry(this.#integer(b, end, 7)))
      else if (first >= 0x40) fields.push(this.#insert(this.#literal(b, end, 6)))
      else if (first < 0x20) fields.push(this.#literal(b, end, 4))
      else {
        if (fields.length > 0) throw malformed('a table size update follows a header')
        this.#maxTableBytes = this.#integer(b, end, 5)
        if (this.#maxTableBytes > MAX_TABLE_BYTES) throw malformed(`the table may have only ${MAX_TABLE_BYTES} bytes`)
        this.#evict()
      }
    }
    return fields
  }

  #entry(index: number): Field {
    const field = index <= STATIC_TABLE.length ? STATIC_TABLE[index - 1] : this.#table[index - STATIC_TABLE.length - 1]
    if (field === undefined) throw malformed(`the table has no entry ${index}`)
    return field
  }

  #literal(b: Uint8Array, end: number, prefixBits: number): Field {
    const index = this.#integer(b, end, prefixBits)
    if (index === 0) return new Field(this.#string(b, end), this.#string(b, end))
    // Scanning the name again would let two bytes of input cost 4 KiB of work. The name of an invalid field is rarely
    // at fault, and is scanned only if it is short.
    const { name, isValid } = this.#entry(index)
    return new Field(name, this.#string(b, end), isValid || (name.length <= 64 && VALID_NAME.test(name)))
  }

  #insert(field: Field): Field {
    this.#table.unshift(field)
    this.#tableBytes += field.size
    this.#evict()
    return field
  }

  #evict(): void {
    while (this.#tableBytes > this.#maxTableBytes) this.#tableBytes -= this.#table.pop()!.size
  }

  #integer(b: Uint8Array, end: number, prefixBits: number): number {
    const mask = (1 << prefixBits) - 1
    let value = b[this.#at++]! & mask
    if (value < mask) return value
    for (let shift = 0; shift <= 21 && this.#at < end; shift += 7) {
      const byte = b[this.#at++]!
      value += (byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
    throw malformed('an integer is cut off or too long')
  }

  #string(b: Uint8Array, end: number): string {
    if (this.#at === end) throw malformed('a string is missing')
    const isHuffman = b[this.#at]! >= 0x80
    const length = this.#integer(b, end, 7)
    const start = this.#at
    if (length > end - start) throw malformed('a string is cut off')
    this.#at += length
    if (isHuffman) return decodeHuffman(b, start, this.#at)
    return latin1Of(b.subarray(start, this.#at))
  }
}

/** Encodes a header block. Names and values must be ASCII, and pseudo-headers must come first. */
export function encodeHeaders(headers: Readonly<Record<string, string>>): Uint8Array {
  const out = new Writer()
  for (const [name, value] of Object.entries(headers)) {
    const exact = STATIC_TABLE.findIndex((field) => field.name === name && field.value === value)
    if (exact >= 0) writeInteger(out, 0x80, 7, exact + 1)
    else {
      const index = STATIC_TABLE.findIndex((field) => field.name === name) + 1
      writeInteger(out, 0, 4, index)
      if (index === 0) writeString(out, name)
      writeString(out, value)
    }
  }
  return out.take()
}

function writeInteger(out: Writer, pattern: number, prefixBits: number, value: number): void {
  const mask = (1 << prefixBits) - 1
  out.u8(pattern | Math.min(value, mask))
  if (value < mask) return
  let rest = value - mask
  for (; rest >= 0x80; rest >>>= 7) out.u8(rest | 0x80)
  out.u8(rest)
}

function writeString(out: Writer, text: string): void {
  writeInteger(out, 0, 7, text.length)
  for (let i = 0; i < text.length; i++) out.u8(text.charCodeAt(i))
}

function malformed(reason: string): ConnectionError {
  return new ConnectionError(ErrorCode.COMPRESSION_ERROR, reason)
}
