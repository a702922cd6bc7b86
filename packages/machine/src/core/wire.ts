// The binary encoding of a machine's operations, queries and replies.
import { DecodeError, Reader, Writer, type BytesPort, type Millis } from '@coppice/protocol'
import { ENVELOPE_DEPTH, type Data } from './data/data.ts'
import { decodeData, decodeName } from './data/decode.ts'
import { encodeData, Encoder } from './data/encode.ts'
import { pooled } from './data/pooled.ts'
import type { Failure } from './failure.ts'

const CALL = 1
const SET_CLOCK = 2

/**
 * A prefix on the name of a command or query, which means that the input is unparsed and the replica must parse it.
 * Normally the client sends the schema's output and the replica validates it again. The prefix is needed when a schema
 * does not accept its own output.
 */
export const RAW_INPUT = '$raw:'
/**
 * The prefix of a call with a `MarkedInput`. A command may have it only if the log holds outcomes.
 */
export const MARKED_INPUT = `${RAW_INPUT}$marked:`

/** Splits the name of a call into the form of its input, and the name of its command or query. */
export function formOf(sent: string): { readonly form: 'parsed' | 'raw' | 'marked'; readonly name: string } {
  if (!sent.startsWith(RAW_INPUT)) return { form: 'parsed', name: sent }
  if (sent.startsWith(MARKED_INPUT)) return { form: 'marked', name: sent.slice(MARKED_INPUT.length) }
  return { form: 'raw', name: sent.slice(RAW_INPUT.length) }
}

/**
 * The built-in command that skips a poisoned entry, which exceeded a limit during replay and blocks the group. The
 * command's input is the entry's index.
 */
export const SKIP = '$skip'

export interface Call {
  readonly kind: 'call'
  /** The seed of the command's randomness, chosen by the client. */
  readonly nonce: number
  readonly name: string
  readonly input: Data
}

/**
 * The content of a log entry: a call of a command, or the operation that sets the clock once in the life of a group.
 */
export type Operation = Call | { readonly kind: 'setClock'; readonly unixMs: Millis }

/**
 * Encodes a call of a command. `isEnvelope` allows extra nesting, for an internal input that wraps the application's
 * data.
 */
export function encodeCall(
  name: string,
  input: unknown,
  nonce: number,
  port: BytesPort,
  isEnvelope = false,
): Uint8Array {
  return pooled((out) => {
    out.u8(CALL)
    out.u32(nonce)
    new Encoder(out, port, 'name').text(name)
    encodeData(input, out, port, '', isEnvelope ? -ENVELOPE_DEPTH : 0)
  })
}

/** Encodes the operation that sets the group's clock. `nonce` keeps the operations of two clients distinct. */
export function encodeSetClock(unixMs: Millis, nonce: number): Uint8Array {
  const out = new Writer(16)
  out.u8(SET_CLOCK)
  out.u32(nonce)
  out.u53(unixMs)
  return out.take()
}

/** Decodes a log entry's operation. Throws a DecodeError if the bytes are malformed. */
export function decodeOperation(bytes: Uint8Array, start: number, end: number, port: BytesPort): Operation {
  const from = new Reader(bytes, start, end)
  const kind = from.u8()
  let operation: Operation
  if (kind !== CALL && kind !== SET_CLOCK) throw new DecodeError('not an operation of a machine')
  const nonce = from.u32()
  if (kind === SET_CLOCK) operation = { kind: 'setClock', unixMs: from.u53() }
  else operation = { kind: 'call', nonce, name: decodeName(from, port), input: decodeData(from, port) }
  from.finish()
  return operation
}

/** Decodes a call of a command. Throws a DecodeError if the bytes are malformed or hold another operation. */
export function decodeCall(bytes: Uint8Array, port: BytesPort): Call {
  const operation = decodeOperation(bytes, 0, bytes.length, port)
  if (operation.kind === 'call') return operation
  throw new DecodeError('not a call')
}

export function encodeQuery(name: string, input: unknown, port: BytesPort): Uint8Array {
  return pooled((out) => {
    new Encoder(out, port, 'name').text(name)
    encodeData(input, out, port)
  })
}

/** Decodes a query. Throws a DecodeError if the bytes are malformed. */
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

/** The outcome of a command or a query. */
export type Reply =
  | { readonly kind: 'done'; readonly value: Data }
  /** The call has thrown and changed nothing. */
  | ({ readonly kind: 'failed' } & Failure)
  /** The group's clock is not set yet, and the command did not run. */
  | { readonly kind: 'noClock' }

const DONE = 0
const FAILED = 1
const NO_CLOCK = 2

/**
 * Encodes a successful reply. Throws a NoDataError for an invalid result, in which case `out` holds a partial encoding.
 * `isEnvelope` allows extra nesting, for an internal value that wraps the application's data.
 */
export function encodeDone(value: unknown, out: Writer, port: BytesPort, isEnvelope = false): void {
  out.u8(DONE)
  encodeData(value, out, port, 'result', isEnvelope ? -ENVELOPE_DEPTH : 0)
}

/** Like `encodeDone`, but returns the reply. */
export const doneReply = (value: unknown, port: BytesPort, isEnvelope = false): Uint8Array =>
  pooled((out) => encodeDone(value, out, port, isEnvelope))

export function failedReply({ name, message, code, fields }: Failure, port: BytesPort): Uint8Array {
  const out = new Writer()
  out.u8(FAILED)
  // Older clients ignore the fourth element.
  encodeData(fields === undefined ? [name, message, code] : [name, message, code, fields], out, port)
  return out.take()
}

export function encodeNoClock(out: Writer): void {
  out.u8(NO_CLOCK)
}

export const isDone = (reply: Uint8Array): boolean => reply[0] === DONE

export function isNoClock(reply: Uint8Array): boolean {
  return reply[0] === NO_CLOCK
}

/** Decodes a reply. Throws a DecodeError if the bytes are malformed. */
export function decodeReply(bytes: Uint8Array, port: BytesPort): Reply {
  const from = new Reader(bytes)
  const kind = from.u8()
  if (kind === NO_CLOCK) return { kind: 'noClock' }
  const value = decodeData(from, port)
  if (kind === DONE) return { kind: 'done', value }
  if (kind !== FAILED || !Array.isArray(value)) throw new DecodeError('not a reply of a machine')
  const [name, message, code, fields] = value as [string, string, Data, Failure['fields']]
  return { kind: 'failed', name, message, code, ...(fields === undefined ? {} : { fields }) }
}
