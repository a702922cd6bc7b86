// Why a new group cannot have a name. Names are used once, so those of groups that have ended count.
import { MAX_GROUPS } from '@coppice/protocol'
import type { Groups } from './ask-groups.js'

/** In words for whoever asked; undefined: it can have it. */
export function nameProblem(group: string, { here, ended }: Pick<Groups, 'here' | 'ended'>): string | undefined {
  if (here.has(group))
    return `there is a group ${group} already; for servers that came since: coppice group extend ${group}`
  // Programs that knew it would take the new one for it.
  if (ended.includes(group)) return `there was a group ${group}, and a name is used once; choose another one`
  if (here.size + ended.length < MAX_GROUPS) return undefined
  const removed = ended.length === 0 ? '' : `, and ${ended.length} of them were removed`
  return `a cluster has at most ${MAX_GROUPS} groups over its lifetime${removed}; use one that is there, or begin another cluster`
}
