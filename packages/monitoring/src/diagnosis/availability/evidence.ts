// Conclusions from a server's silence. A server that does not answer in time may be busy, or cut off from the inspecting
// host alone. Only a refused connection or a look at its process shows that it does not run.
import { conditionsOf } from '@coppice/protocol'
import { diagnosisOf } from '../remedies.ts'
import type { Assessment } from '../view/assessment.ts'
import { quorumOf } from '../view/server-summary.ts'

/** The diagnoses of a server that has no process. */
const ENDED = new Set(['ended', 'no-directory', 'disk'])
/** The diagnoses of a server whose process on the inspecting host is known to do no work. */
const IDLE = new Set(['paused', 'disk-hangs', 'starting'])

/**
 * Whether too few config servers have answered, and an investigation could not show that they lack a quorum. `status`
 * and the dashboard do not investigate.
 */
export function isQuorumUnknown(assessment: Assessment): boolean {
  const { seen, liveness, configServers } = assessment
  const isInvestigated = configServers.gone.some((id) => !['', 'other-server'].includes(diagnosisOf(id, seen)))
  const isTooFew = liveness === undefined && configServers.up.length < quorumOf(configServers)
  return isTooFew && isInvestigated && !lacksQuorum(assessment, (name) => ENDED.has(name) || IDLE.has(name))
}

/**
 * Whether nothing serves, for certain: too many config servers have ended, and so has a member of each group. Only then
 * may `coppice recover` be offered, because it fences a cluster that still runs.
 */
export function isShownLost(assessment: Assessment): boolean {
  const { state, groups, seen, context } = assessment
  if (context.by === 'dev' || !lacksQuorum(assessment, (name) => ENDED.has(name))) return false
  // The members are unknown, but the replica of a host ends together with its config server.
  if (state === undefined) return context.by === 'run' && seen.every(({ id }) => !id.includes(':'))
  return groups.every(
    ({ members }) =>
      members.empty.length > 0 ||
      members.ids.length === 0 ||
      members.gone.some((id) => ENDED.has(diagnosisOf(id, seen))),
  )
}

function lacksQuorum({ seen, liveness, configServers }: Assessment, isDown: (diagnosis: string) => boolean): boolean {
  if (liveness !== undefined || seen.some(({ role }) => role === 'leader')) return false
  // A server at another one's address shows that the known addresses are outdated. The missing servers may have moved.
  if (seen.some(({ diagnosis }) => diagnosis?.name === 'other-server')) return false
  const { up, gone } = configServers
  // A firewall can refuse connections too. A config server that reports no problem still hears from a leader.
  if (seen.some((each) => up.includes(each.id) && each.isWithheld !== true && conditionsOf(each).length === 0))
    return false
  return up.length + gone.filter((id) => !isDown(diagnosisOf(id, seen))).length < quorumOf(configServers)
}
