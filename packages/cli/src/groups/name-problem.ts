// Validates the name of a new group. Names are never reused, so removed groups count too.
import { MAX_GROUPS } from '@coppice/protocol'
import { printedCommand } from '@coppice/server/internal/base'
import type { Groups } from './ask-groups.ts'

/** Returns an error message, or undefined if the name is available. */
export function nameProblem(group: string, { here, ended }: Pick<Groups, 'here' | 'ended'>): string | undefined {
  if (here.has(group))
    return `group ${group} already exists; to host it on replicas that were added later, run: ${printedCommand(`group extend ${group}`)}`
  // The name cannot be reused, because clients of the removed group would mistake the new group for the old one.
  if (ended.includes(group))
    return `the name ${group} belonged to a group that was removed, and cannot be reused; choose another name`
  if (here.size + ended.length < MAX_GROUPS) return undefined
  const removed = ended.length === 0 ? '' : `, and ${ended.length} of them were removed`
  return `a cluster has at most ${MAX_GROUPS} groups over its lifetime${removed}; use an existing group, or create another cluster`
}
