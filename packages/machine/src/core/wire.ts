// Operations, queries and replies of a machine as bytes.
import { DecodeError, Reader, Writer, type BytesPort, type Millis } from '@coppice/protocol'
import { LEVELS_AROUND, type Data } from './data/data.js'
import { decodeData, decodeName } from './data/decode.js'
import { encodeData, encodeText } from './data/encode.js'

const CALL = 1
const SET_CLOCK = 2
/** Most calls fit: to make room costs as much as all the rest. */
const ROOM = 256

/** What enters the log. */
export type Operation =
  | {
      readonly kind: 'call'
      /** Seed of the command's randomness, chosen by the caller. */
      readonly nonce: number
      readonly name: string
      readonly input: Data
    }
  /** Says what time it is, once in the life of a group. */
  | { readonly kind: 'setClock'; readonly unixMs: Millis }

/** `holdsData`: see `encodeDone`. */
export function encodeCall(
  name: string,
  input: unknown,
  nonce: number,
  port: BytesPort,
  holdsData = false,
): Uint8Array {
  const out = new Writer(ROOM)
  out.u8(CALL)
  out.u32(nonce)
  encodeText(name, out, port, 'name')
  encodeData(input, out, port, '', holdsData ? -LEVELS_AROUND : 0)
  return out.view()
}

/** `nonce`: tells the words of two callers apart. */
export function encodeSetClock(unixMs: Millis, nonce: number): Uint8Array {
  const out = new Writer(16)
  out.u8(SET_CLOCK)
  out.u32(nonce)
  out.u53(unixMs)
  return out.take()
}

/** Throws a DecodeError. */
export function decodeOperation(bytes: Uint8Array, start: number, end: number, port: BytesPort): Operation {
  const from = new Reader(bytes, start, end)
  const kind = from.u8()
  let operation: Operation
  if (kind !== CALL && kind !== SET_CLOCK) throw new DecodeError('no operation of a machine')
  const nonce = from.u32()
  if (kind === SET_CLOCK) operation = { kind: 'setClock', unixMs: from.u53() }
  else operation = { kind: 'call', nonce, name: decodeName(from, port), input: decodeData(from, port) }
  from.finish()
  return operation
}

export function encodeQuery(name: string, input: unknown, port: BytesPort): Uint8Array {
  const out = new Writer(ROOM)
  encodeText(name, out, port, 'name')
  encodeData(input, out, port)
  return out.view()
}

/** Throws a DecodeError. */
export function decodeQuery(
  bytes: Uint8Array,
  start: number,
  end: number,
  port: BytesPort,
): { readonly name: string; readonly input: Data } {
  const from = new Reader(bytes, start, end)
  const query = { name: decodeName(from, port), input: decodeData(from, port) }
  from.finish()
  return query
}

/** What a command or a query came to. */
export type Reply =
  | { readonly kind: 'done'; readonly value: Data }
  /** It has thrown this, and changed nothing. */
  | { readonly kind: 'failed'; readonly name: string; readonly message: string; readonly code: Data }
  /** The group does not know what time it is; nothing was done. */
  | { readonly kind: 'noClock' }

const DONE = 0
const FAILED = 1
const NO_CLOCK = 2

/**
 * `value` may be drafts of the state. Throws a NoDataError, and has written something then. `holdsData`: data of the
 * program's stands somewhere within.
 */
export function encodeDone(value: unknown, out: Writer, port: BytesPort, holdsData = false): void {
  out.u8(DONE)
  encodeData(value, out, port, 'result', holdsData ? -LEVELS_AROUND : 0)
}

export function encodeFailed(
  { name, message, code }: Omit<Extract<Reply, { kind: 'failed' }>, 'kind'>,
  out: Writer,
  port: BytesPort,
): void {
  out.u8(FAILED)
  encodeData([name, message, code], out, port)
}

/** The same as a reply of its own. */
export function failedReply(failure: Parameters<typeof encodeFailed>[0], port: BytesPort): Uint8Array {
  const out = new Writer()
  encodeFailed(failure, out, port)
  return out.take()
}

export function encodeNoClock(out: Writer): void {
  out.u8(NO_CLOCK)
}

export function isNoClock(reply: Uint8Array): boolean {
  return reply[0] === NO_CLOCK
}

/** Throws a DecodeError. */
export function decodeReply(bytes: Uint8Array, port: BytesPort): Reply {
  const from = new Reader(bytes)
  const kind = from.u8()
  if (kind === NO_CLOCK) return { kind: 'noClock' }
  const value = decodeData(from, port)
  if (kind === DONE) return { kind: 'done', value }
  if (kind !== FAILED || !Array.isArray(value)) throw new DecodeError('no reply of a machine')
  const [name, message, code] = value as [string, string, Data]
  return { kind: 'failed', name, message, code }
}
