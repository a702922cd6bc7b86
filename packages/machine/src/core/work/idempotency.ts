// Idempotency keys. The state remembers the reply of a successful command under the caller's key, so that any process
// can repeat the call without running the command again.
import type { Millis } from '@coppice/protocol'
import type { Data } from '../data/data.ts'
import type { RememberedReply, Root } from '../root.ts'

/** The built-in command that wraps a call with an idempotency key. */
export const ONCE = '$once'
export const MAX_KEY_LENGTH = 1_024
/** V8 throws when a Map that has had deletions grows much beyond this size. */
export const MAX_KEYS = 8_000_000

/**
 * The input of ONCE. `call` is the encoded call, and `fingerprints` identify its input (client/fingerprint.ts). Stored
 * logs have calls without them.
 */
export type KeyedCall = readonly [key: string, ttlMs: Millis, call: Uint8Array, fingerprints?: readonly string[]]

/** The limit on the total length of a call's fingerprints, which stay in the state. */
const MAX_FINGERPRINTS_LENGTH = 64

export function isKeyedCall(input: Data): boolean {
  if (!Array.isArray(input)) return false
  const [key, ttlMs, call, fingerprints = []] = input as unknown[]
  if (!Array.isArray(fingerprints) || fingerprints.some((each) => typeof each !== 'string')) return false
  if (fingerprints.join().length > MAX_FINGERPRINTS_LENGTH) return false
  const isKey = typeof key === 'string' && key !== '' && key.length <= MAX_KEY_LENGTH
  return isKey && typeof ttlMs === 'number' && ttlMs > 0 && call instanceof Uint8Array
}

export function recallReply({ keys }: Root, key: string, now: Millis): RememberedReply | undefined {
  const known = keys?.get(key)
  return known !== undefined && now < known.until ? known : undefined
}

/** Whether a call is known to have another input than the one whose reply is remembered. */
export const hasOtherInput = ({ inputs }: RememberedReply, fingerprints: readonly string[]): boolean =>
  inputs !== undefined && fingerprints.length > 0 && !inputs.split(',').some((each) => fingerprints.includes(each))

export function rememberReply(root: Root, key: string, remembered: RememberedReply): void {
  root.keys ??= new Map()
  const { keys } = root
  keys.delete(key)
  keys.set(key, remembered)
}
