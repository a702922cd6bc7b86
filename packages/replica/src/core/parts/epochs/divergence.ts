// What a replica does with entries that its group's log lacks (PROTOCOL M6, M10). If it knows that they were committed,
// it keeps its whole store and stops. Otherwise it sets them aside, and continues with the group's log.
import type { Index } from '@coppice/protocol'
import type { DiskWrite } from '../../stored.ts'
import type { Services } from '../../services/services.ts'

type Needs = Pick<Services, 'log' | 'role' | 'step'>

/** The host fences the replica on this event. `from` is the first index that the group lacks, if it is known. */
export function reportFork({ role, step }: Needs, from: Index | undefined): void {
  const { group, epoch, start } = role.meta
  step.event('historyForked', { group, epoch, start, from })
}

/** Returns the write that drops the log from `from` on. The group is known to have the entries below `sharedEnd`. */
export function truncation({ log, step }: Needs, from: Index, sharedEnd: Index): DiskWrite {
  if (Math.max(sharedEnd, log.base) >= log.nextIndex) return { kind: 'cutSuffix', from }
  step.event('tailSetAside', { from: sharedEnd, to: log.nextIndex })
  return { kind: 'cutSuffix', from, setAsideFrom: sharedEnd }
}
