// Adds to a number in the store, in one atomic operation.
import { CoppiceError, type Index, type Millis } from '@coppice/protocol'
import { decodeIncrementReply, encodeIncrement } from '../../../core/wire/operations/increment.js'
import type { Budget } from '../../calls/budget.js'
import { invalid, shown } from '../../values/codecs.js'
import { fencedError } from './fenced.js'
import type { IncrementOptions } from '../kv-types.js'
import type { Writing } from './submit-write.js'
import { submitOperation } from './write-call.js'
import { refusal, ttlMsOf, underKey } from './write-options.js'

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
  if (!Number.isSafeInteger(by)) throw invalid(`increment: ${String(by)} is not an integer below 2^53`)
  const ttlMs = options.ttl === undefined || options.ttl === null ? undefined : ttlMsOf(options.ttl, 'ttl')
  const operation = underKey(encodeIncrement(key, by, ttlMs, guards), options, text)
  const reply = await submitOperation(clerk, operation, budget, WHAT, decodeIncrementReply)
  switch (reply.kind) {
    case 'counted': {
      const { value, version } = reply
      const counted = { value, version, next: version + 1 }
      return reply.ttlMs === undefined ? counted : { ...counted, ttlMs: reply.ttlMs }
    }
    case 'fenced':
      throw fencedError(text, WHAT, guards[reply.guard]!, reply.fence, budget.tried)
    case 'noNumber':
    case 'outOfRange': {
      const why =
        reply.kind === 'noNumber'
          ? 'has a value that is not an integer; write one, or delete the key'
          : `cannot be incremented by ${by}, because the result would not be a safe integer; the value is unchanged`
      const details = { code: 'CONFLICT', outcome: 'not-applied', ...budget.tried } as const
      throw new CoppiceError(`increment: key ${shown(key, text)} ${why}`, details)
    }
    default:
      throw refusal(reply, WHAT, budget.tried)
  }
}
