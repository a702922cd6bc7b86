// Limits the history in a register. A new leader receives all registers in one message, so the size of each register is
// limited when there are many groups.
import type { ConfigState } from '@coppice/protocol'
import { UNBOUNDED_GROUPS, MAX_VALUE_CHARS } from '../tuning.ts'

/** Drops the oldest history entries and results until the value fits the limit for a cluster with `groups` groups. */
export function fitted(value: ConfigState, groups: number): ConfigState {
  if (groups <= UNBOUNDED_GROUPS) return value
  let { history, adminResults } = value
  let excess = JSON.stringify(value).length - MAX_VALUE_CHARS
  // The newest entry of each list is always kept, because it may still be updated or requested again.
  while (excess > 0 && (history.length > 1 || adminResults.length > 1)) {
    const fromHistory = history.length >= adminResults.length
    const [oldest] = fromHistory ? history : adminResults
    excess -= JSON.stringify(oldest).length + 1
    if (fromHistory) history = history.slice(1)
    else adminResults = adminResults.slice(1)
  }
  return { ...value, history, adminResults }
}
