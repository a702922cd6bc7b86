// The encoding of session operations (`db.session`).
//
//   open:        u8 kind · u53 ttlMs · u8 n · name
//   keep alive:  u8 kind · u32 n · n × u53 id          restarts the TTL of each
//   end:         u8 kind · u53 id · u8 why
import {
  MAX_KEPT_ALIVE,
  MAX_SESSION_NAME_BYTES,
  MAX_TTL_MS,
  readU32,
  Writer,
  type Index,
  type Millis,
} from '@coppice/protocol'
import { END_CLOSED, END_REVOKED } from '../changes.ts'
import { wholeNumber } from '../whole-number.ts'

export const OP_OPEN_SESSION = 16
export const OP_KEEP_ALIVE = 17
export const OP_END_SESSION = 18
/** Like OP_OPEN_SESSION. A key stays bound to such a session unless a write names another one, or a TTL (vkv/10). */
export const OP_OPEN_STICKY_SESSION = 19
/** Like OP_OPEN_SESSION, for the worker of a queue. A full group accepts it, because the worker frees space (vkv/13). */
export const OP_OPEN_WORKER_SESSION = 21

/** The fields of `ParsedOperation` that `parseSessionOperation` sets. */
export interface SessionFields {
  ttlMs: Millis
  ownerStart: number
  ownerEnd: number
  ids: number
  idsAt: number
  session: Index
  why: number
}

export function isSessionOperation(kind: number): boolean {
  return (kind >= OP_OPEN_SESSION && kind <= OP_OPEN_STICKY_SESSION) || kind === OP_OPEN_WORKER_SESSION
}

/** Encodes the operation that opens a session. The name, up to 128 bytes, identifies its owner in listings. */
export function encodeOpenSession(ttlMs: Millis, name: Uint8Array, kind = OP_OPEN_SESSION): Uint8Array {
  const w = new Writer(10 + name.length)
  w.u8(kind)
  w.u53(ttlMs)
  w.u8(name.length)
  w.raw(name)
  return w.view()
}

/** Encodes the keep-alive of several sessions. */
export function encodeKeepAlive(ids: readonly Index[]): Uint8Array {
  const w = new Writer(5 + 8 * ids.length)
  w.u8(OP_KEEP_ALIVE)
  w.u32(ids.length)
  for (const id of ids) w.u53(id)
  return w.view()
}

/** Encodes the operation that ends a session. `why` is END_CLOSED or END_REVOKED. */
export function encodeEndSession(id: Index, why: number): Uint8Array {
  const w = new Writer(10)
  w.u8(OP_END_SESSION)
  w.u53(id)
  w.u8(why)
  return w.view()
}

/** Parses an operation that is known to be a session operation. Returns a message if it is invalid. */
export function parseSessionOperation(
  op: SessionFields,
  b: Uint8Array,
  start: number,
  end: number,
): string | undefined {
  switch (b[start]) {
    case OP_OPEN_STICKY_SESSION:
    case OP_OPEN_WORKER_SESSION:
    case OP_OPEN_SESSION: {
      const ttlMs = wholeNumber(b, start + 1, end)
      if (ttlMs < 1 || ttlMs > MAX_TTL_MS) return `open session: ttl of ${ttlMs} ms is not between 1 ms and ten years`
      op.ttlMs = ttlMs
      op.ownerStart = start + 10
      op.ownerEnd = end
      if (end < start + 10 || end - start - 10 !== b[start + 9]) return 'open session: name is truncated or too long'
      const nameBytes = end - start - 10
      return nameBytes <= MAX_SESSION_NAME_BYTES
        ? undefined
        : `open session: name of ${nameBytes} bytes is above the limit of ${MAX_SESSION_NAME_BYTES}`
    }
    case OP_KEEP_ALIVE: {
      if (start + 5 > end) return 'keep alive is truncated'
      op.ids = readU32(b, start + 1)
      op.idsAt = start + 5
      if (op.ids > MAX_KEPT_ALIVE) return `keep alive names ${op.ids} sessions, above the limit of ${MAX_KEPT_ALIVE}`
      if (op.idsAt + 8 * op.ids !== end) return 'keep alive: the length does not match the number of sessions'
      for (let at = op.idsAt; at < end; at += 8)
        if (wholeNumber(b, at, end) < 1) return 'keep alive: a session id is not valid'
      return undefined
    }
    default: {
      if (start + 10 !== end) return 'end session: the operation has the wrong length'
      op.session = wholeNumber(b, start + 1, end)
      op.why = b[start + 9]!
      if (op.session < 1) return 'end session: the session id is not valid'
      return op.why === END_CLOSED || op.why === END_REVOKED ? undefined : `end session: unknown reason ${op.why}`
    }
  }
}
