// Adds to a number in the store, in one atomic operation.
import { CoppiceError, type Index, type Millis, type TextPort } from '@coppice/protocol'
import { decodeIncrementReply, encodeIncrement } from '../../../core/wire/operations/increment.ts'
import type { Budget, Tried } from '../../calls/budget.ts'
import { invalid, shown } from '../../values/codecs.ts'
import { fencedError } from './fenced.ts'
import type { IncrementOptions } from '../kv-types.ts'
import type { Writing } from './submit-write.ts'
import { submitOperation } from './write-call.ts'
import { refusal, ttlMsOf, underKey } from './write-options.ts'

const WHAT = 'increment'

/** The result of an increment. */
export interface Counted {
  readonly value: number
  readonly version: Index
  /** `kv.watch(prefix, { from: next })` reports every change after this one. */
  readonly next: Index
  /** The remaining ttl of the key, in ms. It is omitted if the key has no ttl. */
  readonly ttlMs?: Millis
}

/** Errors: those of any write, and CONFLICT if the value or the sum is not a safe integer. */
export async function increment(
  { clerk, text, guards }: Writing,
  key: Uint8Array,
  by: number,
  options: IncrementOptions,
  budget: Budget,
): Promise<Counted> {
  const ttlMs = checkedIncrement(by, options)
  const operation = underKey(encodeIncrement(key, by, ttlMs, guards), options, text)
  const reply = await submitOperation(clerk, operation, budget, WHAT, decodeIncrementReply)
  switch (reply.kind) {
    case 'counted':
      return countedOf(reply.value, reply.version, reply.ttlMs)
    case 'fenced':
      throw fencedError(text, WHAT, guards[reply.guard]!, reply.fence, budget.tried)
    case 'noNumber':
    case 'outOfRange':
      throw notCounted(reply.kind, key, text, budget.tried)
    default:
      throw refusal(reply, WHAT, budget.tried)
  }
}

/** Returns the amount of a call of `increment` with this many arguments. Only an omitted amount is 1. */
export function amountOf(by: number | undefined, argumentCount: number): number {
  if (by === undefined && argumentCount > 1) throw invalid('increment: the amount is undefined; pass 1 to add one')
  const amount = argumentCount > 1 ? by! : 1
  checkedIncrement(amount, {})
  return amount
}

/** Checks the arguments of an increment, and returns its ttl. */
export function checkedIncrement(by: number, options: Pick<IncrementOptions, 'ttl'>): Millis | undefined {
  if (!Number.isSafeInteger(by)) throw invalid(`increment: ${String(by)} is not an integer below 2^53`)
  return options.ttl === undefined || options.ttl === null ? undefined : ttlMsOf(options.ttl, 'ttl')
}

export function countedOf(value: number, version: Index, ttlMs: Millis | undefined): Counted {
  const counted = { value, version, next: version + 1 }
  return ttlMs === undefined ? counted : { ...counted, ttlMs }
}

export function notCounted(
  kind: 'noNumber' | 'outOfRange',
  key: Uint8Array,
  text: TextPort,
  tried: Tried,
): CoppiceError {
  const why =
    kind === 'noNumber'
      ? 'has a value that is not an integer; write one, or delete the key'
      : 'cannot be incremented, because the result would not be a safe integer; the value is unchanged'
  return new CoppiceError(`increment: key ${shown(key, text)} ${why}`, {
    code: 'CONFLICT',
    outcome: 'not-applied',
    ...tried,
  })
}
