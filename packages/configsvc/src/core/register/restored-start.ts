// Records in the register that a group must start from a restored state (PROTOCOL P7). This mark is kept in the field
// `start`, which is otherwise unused in epoch 0.
import { GENESIS_NEXT, type ConfigState, type Index, type Report } from '@coppice/protocol'

/**
 * Marks the group as starting from a restored state, if a replica reports a non-empty state before the group's first
 * epoch. A later leader then waits for that state even if the replica is down.
 */
export function withRestoredStart(s: ConfigState, { nextIndex }: Pick<Report, 'nextIndex'>): ConfigState {
  return s.epoch === 0 && s.start === 0 && nextIndex > GENESIS_NEXT ? { ...s, start: nextIndex } : s
}

/** Whether the group has not started yet, and must start from a restored state. */
export function awaitsRestoredState({ epoch, start }: ConfigState): boolean {
  return epoch === 0 && start > 0
}

/** Whether a first epoch at `start` would leave out the restored state. */
export function losesRestoredState(s: ConfigState, start: Index): boolean {
  return awaitsRestoredState(s) && start <= GENESIS_NEXT
}
