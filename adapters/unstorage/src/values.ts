// The bytes of items. Text and binary values are stored as they are. A raw string gets a tag, because `getItemRaw`
// must return it as a string.

/** The tag's first byte never occurs in UTF-8, so no text can be mistaken for a tagged value. */
const STRING_TAG = Buffer.from('\xffcoppice-string\n', 'latin1')

const bufferOf = (view: ArrayBufferView): Buffer => Buffer.from(view.buffer, view.byteOffset, view.byteLength)
const isTagged = (bytes: Buffer): boolean => STRING_TAG.equals(bytes.subarray(0, STRING_TAG.length))

export function encodeRaw(value: unknown): Uint8Array {
  if (typeof value === 'string') return Buffer.concat([STRING_TAG, Buffer.from(value)])
  if (ArrayBuffer.isView(value)) return bufferOf(value)
  if (value instanceof ArrayBuffer) return new Uint8Array(value)
  throw new TypeError(`setItemRaw takes a string or binary data, not a value of type ${typeof value}. Use setItem.`)
}

export function decodeRaw(stored: Uint8Array | undefined): Uint8Array | string | null {
  if (stored === undefined) return null
  const bytes = bufferOf(stored)
  return isTagged(bytes) ? bytes.toString('utf8', STRING_TAG.length) : bytes
}

export function decodeText(stored: Uint8Array | undefined): string | null {
  return decodeRaw(stored)?.toString() ?? null
}
