// Plain gets and puts, which are most of a store's traffic. They are encoded directly into the send buffer and decoded
// from the receive buffer, so that a call costs little more than its promise. Calls with conditions, guards or large
// values take the general path in kv.ts.
import {
  CoppiceError,
  DecodeError,
  MAX_KEY_BYTES,
  MAX_VALUE_BYTES,
  readU53,
  type Index,
  type TextPort,
} from '@coppice/protocol'
import {
  callName,
  type Decode,
  directOf,
  type ClerkLike,
  type DirectCalls,
  type ReadOptions,
  type Space,
} from '@coppice/clerk/core'
import type { Budget } from '../calls/budget.ts'
import { PUT_HEAD_BYTES, writePutHead } from '../../core/wire/operations/operations.ts'
import { GET_HEAD_BYTES, writeGetHead } from '../../core/wire/queries/queries.ts'
import {
  decodeWriteReply,
  FOUND_HEAD_BYTES,
  WRITE_BLOCKED,
  WRITE_MERGEABLE,
  WRITE_OK,
  WRITE_OK_BYTES,
} from '../../core/wire/replies/replies.ts'
import { bytesCodec, checkValue, nameText, placeCodec, valueBytes, type HotCodec } from '../values/codecs.ts'
import { ownEncoding, recordOf } from '../values/filled-defaults.ts'
import type { KeyLike } from './kv-types.ts'
import { refusal } from './writes/write-options.ts'
import type { View } from '../values/view.ts'

/**
 * The size of the largest byte value that a put on the hot path accepts. The hot path holds a copy of the value for the
 * whole call. Larger values take the general path, which makes the copy for the result only when the reply arrives.
 */
const HOT_VALUE_BYTES = 8 * 1024
/** Up to this length, encoding characters in JavaScript is faster than a call into native code. */
const SHORT_TEXT = 160

/** The result of a put. Its version is filled in when the reply arrives. */
interface Written<K, V> {
  readonly key: K
  readonly value: V
  version: Index
  next: Index
}

/** `made` is the codec's encoding of the value, or undefined if the value is a string or bytes. */
type WriteAgain<K, V> = (
  written: Written<K, V>,
  budget: Budget | undefined,
  made: Uint8Array | undefined,
) => Promise<Written<K, V>>
type DecodePut<K, V> = Decode<Written<K, V>, Written<K, V>>

export class HotPath<K, V> {
  readonly #clerk: ClerkLike
  readonly #direct: DirectCalls
  readonly #view: View<K, V>
  readonly #text: TextPort
  readonly #prefix: string
  readonly #keys: HotCodec<K>
  readonly #values: HotCodec<V>
  /**
   * Whether keys are strings. If so, an ASCII key can be returned to the caller as it is, without decoding its bytes.
   */
  readonly #textKeys: boolean
  readonly #plainKeys: boolean
  readonly #byteValues: boolean
  readonly #decodeGet: Decode<V | undefined, string | Uint8Array>
  readonly #again: WriteAgain<K, V>
  readonly #decodePut: DecodePut<K, V>
  readonly #nameOfPut = ({ key }: Written<K, V>): string => callName('put', this.#view.nameOf(key))

  /**
   * `again` retries a put that was blocked by cache leases. To keep the connection's writes in order, `again` must
   * pause the later writes synchronously.
   */
  constructor(clerk: ClerkLike, view: View<K, V>, again: WriteAgain<K, V>) {
    const { text, keys, values, prefix } = view
    this.#again = again
    this.#decodePut = this.#decoderOfPut(undefined, undefined)
    this.#clerk = clerk
    this.#direct = directOf(clerk)
    this.#view = view
    this.#text = text
    this.#prefix = prefix
    this.#keys = placeCodec(keys)
    this.#values = placeCodec(values)
    this.#textKeys = this.#keys.toText !== undefined
    // A key is plain if a put can build its result without further work on the key. Two kinds of key are not plain. A
    // key with a user's codec must be decoded when the reply arrives. A byte key under a prefix must have the prefix
    // removed.
    this.#plainKeys = this.#textKeys || (keys === (bytesCodec as unknown) && prefix === '')
    this.#byteValues = values === (bytesCodec as unknown)
    const codec = this.#values
    this.#decodeGet = (buffer, start, end, key) => {
      if (buffer[start] === 0 && end === start + 1) return undefined
      if (end < start + FOUND_HEAD_BYTES) throw new DecodeError('the reply to a get is truncated')
      try {
        return codec.decodeAt(buffer, start + FOUND_HEAD_BYTES, end)
      } catch (error) {
        throw view.unfit('the stored value', key, error, 'not-applied')
      }
    }
    this.#decodeGet.callName = (key) => callName('get', nameText(key, text))
  }

  get(key: K | KeyLike, options: ReadOptions | undefined): Promise<V | undefined> {
    const space = this.#direct.queries
    if (typeof key === 'string' && key.length > 0) {
      const whole = this.#prefix === '' ? key : this.#prefix + key
      if (whole.length <= MAX_KEY_BYTES) {
        const at = space.begin(GET_HEAD_BYTES + whole.length)
        const end = writeAscii(space.buffer, at + GET_HEAD_BYTES, whole)
        if (end > 0) {
          writeGetHead(space.buffer, at, whole.length)
          return this.#direct.read(end, this.#decodeGet, whole, options)
        }
      }
    }
    const bytes = this.#view.key(key)
    const at = space.begin(GET_HEAD_BYTES + bytes.length)
    writeGetHead(space.buffer, at, bytes.length)
    space.buffer.set(bytes, at + GET_HEAD_BYTES)
    return this.#direct.read(at + GET_HEAD_BYTES + bytes.length, this.#decodeGet, bytes, options)
  }

  /** Returns undefined if the put must take the general path. */
  put(key: K | KeyLike, value: V | Uint8Array, budget: Budget | undefined): Promise<Written<K, V>> | undefined {
    if (!this.#plainKeys) return undefined
    if (value instanceof Uint8Array && (!this.#byteValues || value.length > HOT_VALUE_BYTES)) return undefined
    const space = this.#direct.operations
    const isText = typeof key === 'string' && this.#textKeys
    // In a view with a prefix, only string keys use the hot path. For a key given as bytes, the hot path would return
    // the key with the prefix, which the view must hide.
    if (!isText && this.#prefix !== '') return undefined
    const whole = typeof key === 'string' && this.#prefix !== '' ? this.#prefix + key : key
    let keyPart = typeof whole === 'string' && key !== '' && whole.length <= MAX_KEY_BYTES ? whole : this.#view.key(key)
    let valuePart = value instanceof Uint8Array ? value : this.#valuePart(key, value)
    if (valuePart.length > MAX_VALUE_BYTES)
      checkValue(this.#view.key(key), bytesOf(valuePart, this.#text), 'value', this.#text)
    let at = writePut(space, keyPart, valuePart)
    if (at < 0) {
      keyPart = this.#view.key(key)
      valuePart = typeof valuePart === 'string' ? this.#textBytes(key, valuePart) : valuePart
      at = writePut(space, keyPart, valuePart)
    }
    const keyAt = at + PUT_HEAD_BYTES
    const valueAt = keyAt + keyPart.length
    const end = valueAt + valuePart.length
    const written: Written<K, V> = {
      key: isText ? (key as K) : this.#keys.decodeAt(space.buffer, keyAt, valueAt),
      value: this.#writtenValue(value, valuePart),
      version: 0,
      next: 0,
    }
    // Keep the encoded value for a retry, so that the codec is called only once. By the time of a retry the caller's
    // object may have changed, and the caller's async context is gone.
    const made = (typeof value === 'string' && !this.#view.isForeign) || this.#byteValues ? undefined : valuePart
    if (budget === undefined && made === undefined) return this.#direct.submit(end, this.#decodePut, written)
    return this.#direct.submit(end, this.#decoderOfPut(budget, made), written, budget?.next('put'))
  }

  #writtenValue(value: V | Uint8Array, encoded: string | Uint8Array): V {
    if (value instanceof Uint8Array) return this.#view.values.decode(value)
    return typeof encoded === 'string' ? value : recordOf(value, encoded)
  }

  #decoderOfPut(budget: Budget | undefined, made: string | Uint8Array | undefined): DecodePut<K, V> {
    // If the decoder returns a promise, the call settles as that promise does.
    const decode: DecodePut<K, V> = (buffer, start, end, written) => {
      if (buffer[start] === WRITE_BLOCKED)
        return this.#again(written, budget, made === undefined ? undefined : bytesOf(made, this.#text))
      if (buffer[start] !== WRITE_MERGEABLE) return decodePut(buffer, start, end, written)
      throw refusal({ kind: 'mergeable' }, 'put', { attempts: 1, epoch: this.#clerk.configuration?.epoch })
    }
    decode.callName = this.#nameOfPut
    return decode
  }

  #valuePart(key: K | KeyLike, value: V): string | Uint8Array {
    try {
      // Copy the bytes, because the codec can reuse its buffer for the next value.
      if (this.#values.toText === undefined) return ownEncoding(this.#view.value(this.#view.key(key), value, 'value'))
      const text = this.#values.toText(value)
      return text.length > SHORT_TEXT ? valueBytes(text, this.#text) : text
    } catch (error) {
      throw this.#view.unfit('value', this.#view.key(key), error, 'not-applied')
    }
  }

  #textBytes(key: K | KeyLike, value: string): Uint8Array {
    try {
      return valueBytes(value, this.#text)
    } catch (error) {
      throw this.#view.unfit('value', this.#view.key(key), error, 'not-applied')
    }
  }
}

function decodePut<K, V>(buffer: Uint8Array, start: number, end: number, written: Written<K, V>): Written<K, V> {
  if (end < start + WRITE_OK_BYTES || buffer[start] !== WRITE_OK) throw unexpected(buffer.subarray(start, end))
  written.version = readU53(buffer, start + 1)
  written.next = written.version + 1
  return written
}

function unexpected(reply: Uint8Array): Error {
  const { kind } = decodeWriteReply(reply)
  const message = `put: unexpected reply ${kind} to a write without conditions`
  return new CoppiceError(message, { code: 'INTERNAL', outcome: 'unknown' })
}

/**
 * Encodes a put into the send buffer and returns its start offset. Returns -1 if the key or the value is a string that
 * is not ASCII.
 */
function writePut(space: Space, key: string | Uint8Array, value: string | Uint8Array): number {
  const at = space.begin(PUT_HEAD_BYTES + key.length + value.length)
  const { buffer } = space
  writePutHead(buffer, at, key.length)
  const afterKey = writePart(buffer, at + PUT_HEAD_BYTES, key)
  if (afterKey < 0 || writePart(buffer, afterKey, value) < 0) return -1
  return at
}

function writePart(buffer: Uint8Array, at: number, part: string | Uint8Array): number {
  if (typeof part === 'string') return writeAscii(buffer, at, part)
  buffer.set(part, at)
  return at + part.length
}

/** Returns the end of the written string, or -1 if it is not ASCII. */
function writeAscii(buffer: Uint8Array, at: number, text: string): number {
  const n = text.length
  for (let i = 0; i < n; i++) {
    const c = text.charCodeAt(i)
    if (c > 127) return -1
    buffer[at + i] = c
  }
  return at + n
}

function bytesOf(part: string | Uint8Array, text: TextPort): Uint8Array {
  return typeof part === 'string' ? text.encode(part) : part
}
