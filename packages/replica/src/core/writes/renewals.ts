// Recognizes the renewals of locks, sessions and leases, which overtake other writes (PROTOCOL 5 R9).
import { MAX_RECORD_BYTES, readU32 } from '@coppice/protocol'
import type { RequestsMessage } from '@coppice/protocol'
import type { StateMachine } from '../state/state-machine.js'

/** The number of renewals with which a message begins, up to `most`, and as far as they fit into one record. */
export function leadingRenewals(
  rules: Pick<StateMachine, 'isRenewal'>,
  { ops, count }: RequestsMessage,
  most: number,
): number {
  let renewals = 0
  for (let at = ops.start; renewals < Math.min(count, most); renewals++) {
    const start = at + 4
    at = start + readU32(ops.buffer, at)
    if (at - ops.start > MAX_RECORD_BYTES || rules.isRenewal?.(ops.buffer, start, at) !== true) break
  }
  return renewals
}

/**
 * Whether the sender has the answers to all earlier requests of its session. Any of them that still wait here are
 * retransmitted copies, which a renewal may overtake.
 */
export function isOldestRequest({ firstIncomplete, firstRequestId }: RequestsMessage): boolean {
  return firstIncomplete === firstRequestId
}
