// Encodes the options of a write for the store, and builds the errors for rejected writes.
import {
  CoppiceError,
  copyOf,
  MAX_IDEMPOTENCY_KEY_BYTES,
  MAX_TTL_MS,
  utf8Of,
  type Index,
  type Millis,
  type TextPort,
  type Duration,
} from '@coppice/protocol'
import { encodeOnce, type Once } from '../../../core/wire/operations/idempotency.ts'
import type { Lifetime } from '../../../core/wire/operations/operations.ts'
import {
  FULL_IDEMPOTENCY_KEYS,
  FULL_SESSION_KEYS,
  FULL_SESSIONS,
  type WriteReply,
} from '../../../core/wire/replies/replies.ts'
import type { Tried } from '../../calls/budget.ts'
import { asBytes, invalid } from '../../values/codecs.ts'
import { durationMs } from '../../calls/duration.ts'
import { isIntegerFrom } from '../../values/integers.ts'
import type { LifetimeOptions, OnceOptions, WriteOptions } from '../kv-types.ts'

/** The default time for which the reply to a write is kept under its idempotency key. */
export const DEFAULT_KEEP_MS = 24 * 3_600_000
const IDEMPOTENCY_ADVICE =
  ', 1,000,000 or 256 MiB for each token. With the default idempotencyTtl of 24 hours, that allows 11 such writes per second; for more, set a shorter idempotencyTtl'

/**
 * A version that no key ever has. A write that requires this version changes nothing. Such a write is used to fetch the
 * reply that the store has kept for an idempotency key.
 */
export const NO_VERSION: Index = Number.MAX_SAFE_INTEGER

/** Whether a put with these options has no condition, lifetime or idempotency key. */
export function isPlain(options: WriteOptions): boolean {
  const { ifVersion, ifAbsent, ttl, session, idempotencyKey } = options
  if (ifVersion !== undefined || ifAbsent !== undefined) return false
  return (ttl ?? undefined) === undefined && session === undefined && idempotencyKey === undefined
}

/** Converts a ttl to whole milliseconds, rounded up so that nothing expires early. Throws INVALID_ARGUMENT. */
export function ttlMsOf(ttl: Duration, what: string): Millis {
  const ms = Math.ceil(durationMs(ttl, what))
  if (ms < 1 || ms > MAX_TTL_MS) throw invalid(`${what} of ${ms} ms is not between 1 ms and ten years`)
  return ms
}

export function lifetimeOf(options: LifetimeOptions): Lifetime | undefined {
  const { session } = options
  const ttl = options.ttl ?? undefined
  if (ttl === undefined && session === undefined) return undefined
  const id: unknown = session instanceof Object ? session.id : session
  if (session !== undefined && !isSessionId(id)) throw invalid(`session ${String(id)} is not a valid session id`)
  const bound = isSessionId(id) ? id : undefined
  if (ttl === 'keep') return { keep: true, session: bound }
  return { ttlMs: ttl === undefined ? undefined : ttlMsOf(ttl, 'ttl'), session: bound }
}

/** An update keeps the key's ttl and session unless its options say otherwise. */
export function keepingByDefault({ ttl = 'keep', session }: LifetimeOptions): LifetimeOptions {
  return { ttl, session }
}

function isSessionId(id: unknown): id is Index {
  return isIntegerFrom(1, id)
}

/**
 * Attaches the idempotency key of the options to the operation, if there is such a key. `anyValue` is set for an
 * update, whose retries may write a different value. Throws INVALID_ARGUMENT.
 */
export function underKey(
  operation: Uint8Array,
  options: OnceOptions,
  text: TextPort,
  anyValue = false,
  knownAs?: Uint8Array,
): Uint8Array {
  const { idempotencyKey } = options
  if (idempotencyKey === undefined) return operation
  const key =
    typeof idempotencyKey === 'string' ? utf8Of(idempotencyKey, 'idempotencyKey', text) : asBytes(idempotencyKey)
  if (key.length === 0 || key.length > MAX_IDEMPOTENCY_KEY_BYTES) {
    throw invalid(`idempotencyKey must have 1 to ${MAX_IDEMPOTENCY_KEY_BYTES} bytes, not ${key.length}`)
  }
  const { idempotencyTtl } = options
  const keepMs = idempotencyTtl === undefined ? DEFAULT_KEEP_MS : ttlMsOf(idempotencyTtl, 'idempotencyTtl')
  const once: Once = { key, keepMs, anyValue, knownAs }
  return encodeOnce(once, operation)
}

/** Copies the options of a write that is encoded later, because the caller may change them meanwhile. */
export function ownOptions<T extends OnceOptions>(options: T): T {
  const { idempotencyKey } = options
  return { ...options, idempotencyKey: idempotencyKey instanceof Uint8Array ? copyOf(idempotencyKey) : idempotencyKey }
}

/** The error for a write that the store has rejected. */
export function refusal(
  reply: Extract<WriteReply, { kind: 'sessionEnded' | 'reused' | 'mergeable' | 'full' }>,
  what: string,
  tried: Tried,
): CoppiceError {
  switch (reply.kind) {
    case 'sessionEnded':
      return notApplied(`${what}: session ${reply.session} has ended`, 'SESSION_ENDED', tried)
    case 'reused':
      return notApplied(
        `${what}: its idempotency key was used for another operation, and that earlier call was applied; this call has written nothing`,
        'IDEMPOTENCY_CONFLICT',
        tried,
      )
    case 'mergeable':
      return notApplied(
        `${what}: the key has a mergeable value; use merge(), or delete the key first`,
        'CONFLICT',
        tried,
      )
    case 'full':
      return full(reply.of, what, tried)
  }
}

/** The error for a limit of the store that has been reached. */
export function full(of: number, what: string, tried: Tried): CoppiceError {
  const names =
    of === FULL_SESSIONS ? 'sessions' : of === FULL_SESSION_KEYS ? 'keys of this session' : 'idempotency keys'
  const advice = of === FULL_IDEMPOTENCY_KEYS ? IDEMPOTENCY_ADVICE : ''
  return notApplied(`${what}: the store has reached its limit of ${names}${advice}`, 'LIMIT_REACHED', tried)
}

function notApplied(
  message: string,
  code: 'SESSION_ENDED' | 'IDEMPOTENCY_CONFLICT' | 'CONFLICT' | 'LIMIT_REACHED',
  tried: Tried,
): CoppiceError {
  return new CoppiceError(message, { code, outcome: 'not-applied', ...tried })
}
