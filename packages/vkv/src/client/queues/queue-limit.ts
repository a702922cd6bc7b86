// The limit of a queue as applications give it and see it.
import type { Duration, Millis } from '@coppice/protocol'
import { MAX_LIMIT, type LimitChange, type StoredLimit } from '../../core/wire/queues/queue-operations.ts'
import { durationMs } from '../calls/duration.ts'
import { checkOptions } from '../calls/known-options.ts'
import { invalid, kindOf } from '../values/codecs.ts'
import { isIntegerFrom } from '../values/integers.ts'
import { pauseMs } from './job-steps.ts'

/** The limit of a queue, for all its workers together. In results, `per` is a number of milliseconds. */
export interface QueueLimit<Per = Duration> {
  /** The most jobs that run at a time. With 0, the queue is paused. */
  readonly running?: number | undefined
  /** The most attempts that start in any period of this length. */
  readonly rate?: { readonly max: number; readonly per: Per } | undefined
}

const LIMIT_FIELDS = new Set(['running', 'rate'])
const RATE_FIELDS = new Set(['max', 'per'])

export function changeOf(limit: QueueLimit | null): LimitChange {
  if (limit === null) return 'remove'
  if (typeof limit !== 'object') throw invalid(`limit: expected { running, rate } or null, not ${kindOf(limit)}`)
  checkOptions(limit, LIMIT_FIELDS, 'limit')
  const { running, rate } = limit
  if (running === undefined && rate === undefined)
    throw invalid('limit: give running or rate; to remove the limit, pass null')
  return {
    ...(running !== undefined && { running: checked('running', running, 0) }),
    ...(rate !== undefined && { rate: rateOf(rate) }),
  }
}

/** Returns undefined if there is no limit. */
export function limitOf({ running, rate }: StoredLimit): QueueLimit<Millis> | undefined {
  if (running === undefined && rate === undefined) return undefined
  return { ...(running !== undefined && { running }), ...(rate && { rate: { max: rate.max, per: rate.perMs } }) }
}

function rateOf(rate: NonNullable<QueueLimit['rate']>): NonNullable<StoredLimit['rate']> {
  if (typeof rate !== 'object' || rate === null) throw invalid(`limit: rate must be { max, per }, not ${kindOf(rate)}`)
  checkOptions(rate, RATE_FIELDS, 'limit')
  if (durationMs(rate.per, 'limit: rate.per') === 0) throw invalid('limit: rate.per must be at least 1 ms')
  return { max: checked('rate.max', rate.max, 1), perMs: pauseMs(rate.per, 'limit: rate.per') }
}

function checked(what: string, number: number, least: number): number {
  if (isIntegerFrom(least, number) && number <= MAX_LIMIT) return number
  throw invalid(`limit: ${what} must be an integer from ${least} to ${MAX_LIMIT}, not ${String(number)}`)
}
