// Decides which renewals of locks, sessions and leases overtake other writes (PROTOCOL 5 R9).
import { MAX_RECORD_BYTES, readU32 } from '@coppice/protocol'
import type { RequestsMessage } from '@coppice/protocol'
import type { StateMachine } from '../../state/state-machine.ts'

/**
 * Returns the number of requests at the start of a message that need not wait: its leading renewals, up to `most`, and as
 * far as they fit into one record.
 */
export function leadingRenewals(
  rules: Pick<StateMachine, 'isRenewal'>,
  { ops, count }: RequestsMessage,
  most = count,
): number {
  let renewals = 0
  for (let at = ops.start; renewals < Math.min(count, most); renewals++) {
    const start = at + 4
    at = start + readU32(ops.buffer, at)
    if (at - ops.start > MAX_RECORD_BYTES || rules.isRenewal?.(ops.buffer, start, at) !== true) break
  }
  return renewals
}
