// All that can be found wrong with a cluster, from what somebody has seen of it. Pure.
import type { ConfigState } from '@coppice/protocol'
import { clockFindings } from './clocks.js'
import { configServerFindings, removedConfigServers, unknownGroup } from './config-servers.js'
import { wordsOfFinding, type Finding } from './finding.js'
import { linkFindings } from './links.js'
import { loadFindings } from './load.js'
import type { LookedAt } from './looked.js'
import { forgottenCluster, lostDataFindings } from './lost-data.js'
import { memberFindings, silentReplicas } from './members.js'
import { nameFindings } from './names.js'
import { noteFindings } from './notes.js'
import { seenOf, type Seen, type StartedBy } from './seen.js'
import { roomFindings } from './room.js'
import { slowDisks } from './slow-disks.js'
import { notAdmitted } from './token.js'
import { versionFindings } from './versions.js'
import { writerFindings } from './writers.js'

/** What is wrong and what to do, in plain words; empty when all is well. */
export function problemsOf(state: ConfigState | undefined, seen: readonly Seen[], by: StartedBy): string[] {
  return statusFindings(state, seen, by)
    .filter(({ isAdvice }) => isAdvice !== true)
    .map(wordsOfFinding)
}

/** What the answers to "coppice status" show. `state` undefined: no config server tells of the group. */
function statusFindings(state: ConfigState | undefined, seen: readonly Seen[], by: StartedBy): Finding[] {
  const ofServers =
    state === undefined
      ? [...unknownGroup(seen, by), ...silentReplicas(seen, by)]
      : [
          ...configServerFindings(state, seen, by),
          ...memberFindings(state, seen, by),
          ...lostDataFindings(state, seen),
          ...removedConfigServers(state, seen),
        ]
  return [...ofServers, ...roomFindings(seen)]
}

/** That, and what only a closer look shows. What stops the cluster comes first. */
export function findingsOf(looked: LookedAt, by: StartedBy): Finding[] {
  const { state, servers, refusal } = looked
  if (refusal !== undefined) return [notAdmitted(refusal)]
  const seen = servers.map((server) => seenOf(server, server.status, server.diagnosis))
  const closer = [
    ...nameFindings(looked),
    ...forgottenCluster(looked),
    ...linkFindings(looked),
    ...slowDisks(looked),
    ...loadFindings(looked),
    ...clockFindings(looked),
    ...versionFindings(looked),
  ]
  const found = [...statusFindings(state, seen, by), ...closer]
  const isTold = found.some(({ name }) => TOLD_BY_LEADER.has(name))
  return [...found, ...noteFindings(looked, isTold), ...writerFindings(looked)]
}

const TOLD_BY_LEADER = new Set(['members', 'disk', 'slow-disk', 'lost-data'])
