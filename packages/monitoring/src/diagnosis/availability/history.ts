// Members that have not yet copied the whole key history, according to the config leader.
import { historyHolders, SAFE_HISTORY_HOLDERS, type Liveness } from '@coppice/protocol'
import { listOf, type Finding } from '../finding.ts'

const MiB = 1024 * 1024

/**
 * One finding for each group in which a member lacks history. It is only advice if the history survives the next failure.
 */
export function historyFindings(groups: Liveness['groups'] = {}): Finding[] {
  return Object.entries(groups).flatMap(([group, view]) => {
    const { down, missingHistory = [] } = view
    if (missingHistory.length === 0) return []
    const lacking = listOf(missingHistory.map(({ id, bytes }) => `${id} (${Math.ceil(bytes / MiB)} MiB left)`))
    const cause = `${lacking} ${missingHistory.length === 1 ? 'has' : 'have'} not yet copied the whole history of group ${group}`
    const common = { name: 'history', cause, groups: [group] }
    const holders = historyHolders(view)
    // A block that the running servers have dropped is requested from the silent ones until they are removed.
    const ifStalled =
      down.length === 0
        ? ''
        : `If the copy makes no progress, start ${listOf(down)} again; "coppice host remove" gives up the history of a lost server`
    if (holders.length >= SAFE_HISTORY_HOLDERS)
      return { ...common, effect: `${listOf(holders)} hold all of it`, next: ifStalled, isAdvice: true as const }
    const sources = listOf([...holders, 'the former members'])
    return {
      ...common,
      effect:
        holders.length === 0
          ? 'No running member holds all of it, so old values may be unreadable'
          : `${holders[0]} is the only member that holds all of it, so one failure can lose old values`,
      next: `Keep ${sources} running until the copy is complete${ifStalled && `. ${ifStalled}`}`,
    }
  })
}
