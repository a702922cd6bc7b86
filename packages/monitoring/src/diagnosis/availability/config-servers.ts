// Finds failed config servers, and describes what the cluster can still do without them.
import { findCondition, type ConfigState } from '@coppice/protocol'
import { listOf, type Finding } from '../finding.ts'
import type { Assessment } from '../view/assessment.ts'
import { acceptsWrites } from '../view/group-health.ts'
import { isQuorumUnknown, isShownLost } from './evidence.ts'
import {
  bringBack,
  byRemedy,
  commandOf,
  manually,
  raiseSize,
  removeHosts,
  run,
  together,
  type Context,
  type Remedy,
} from '../remedies.ts'
import {
  describeCount,
  describeMissing,
  quorumOf,
  reasonsOf,
  describeSilence,
  reconciled,
  type Count,
  type ServerSummary,
} from '../view/server-summary.ts'

const NAME = 'config-servers'
const WITHOUT_CONFIG_SERVICE =
  'Without the config service, a group serves its connected clients only while all of its members are up, and no failed member is replaced'
const MAY_BE_ALIVE =
  'That is only the view from this host: servers that do not answer here may be running, and may be serving other clients'
const IF_LOST =
  'If you have seen for yourself that their hosts are switched off and will not return, rebuild the cluster on one surviving host: ' +
  'follow the runbook "A lost majority" in the manual, or look up the command in "coppice --help"'
const IF_MOVED =
  'If they run at other addresses now, start all of them with --peers ID=HOST:PORT,… of "coppice run" or "coppice server"'
const ELECTION: Finding = {
  name: NAME,
  cause: 'the config service has no leader: an election is in progress',
  effect: '',
  next: 'Check again in a few seconds',
}

/** Reports failed config servers. */
export function configServerFindings(assessment: Assessment): Finding[] {
  const { configServers: count, liveness, groups, context } = assessment
  const seen = reconciled(assessment.seen, liveness?.configServers)
  // A leader may be known although the inspecting client cannot reach it.
  const hasLeader = liveness !== undefined || assessment.seen.some(({ role }) => role === 'leader')
  const { up, gone } = count
  const needed = quorumOf(count)
  if (!context.hasQuorum) {
    const serving = groups.filter(acceptsWrites).map(({ group }) => group)
    const still =
      serving.length === 0
        ? ''
        : `. ${serving.length === 1 ? 'Group' : 'Groups'} ${listOf(serving)} can serve only as long as no member fails`
    return [
      {
        name: NAME,
        cause: `the config service is stopped: ${describeCount(count, 'config server')}, and a quorum is ${needed}. ${describeMissing(count, seen)}`,
        effect: `No failed member is replaced, no membership change is possible, and no lease is renewed${still}${gone.length === 0 || context.by === 'dev' || isShownLost(assessment) ? '' : `. ${MAY_BE_ALIVE}`}`,
        ...together(bringBack(gone, needed - up.length, 'configsvc', context, seen), recovery(assessment)),
      },
    ]
  }
  if (gone.length === 0) return hasLeader ? [] : [ELECTION]
  const margin = up.length - needed
  const left = margin === 0 ? 'one more failure stops the config service' : `${margin} more may fail`
  return byRemedy(gone, seen).map((some) => ({
    name: NAME,
    cause: describeSilence(some, seen),
    effect: `${describeCount(count, 'config server')}, which is a quorum, but ${left}`,
    ...together(bringBack(some, some.length, 'configsvc', context, seen), removeHosts(some, context, seen)),
  }))
}

/** M6: reports config servers that cannot elect a leader, because they hold different histories. */
export function splitHistoryFinding({ configServers, splitHistory, seen, context }: Assessment): Finding | undefined {
  if (splitHistory === undefined) return undefined
  const { gone } = configServers
  return {
    name: 'split-history',
    cause: `the config service has no leader, because ${splitHistory}. A host has run from an outdated copy of its disk`,
    effect:
      'Each history may have acknowledged writes that the other lacks. Once a majority of the config servers holds one of them, ' +
      'that history continues, and the hosts of the other are fenced and keep their writes',
    ...together(
      bringBack(gone, gone.length, 'configsvc', context, seen),
      manually(
        'If no such majority can run, choose a history, and follow the runbook "A lost majority" on one of its hosts',
      ),
    ),
  }
}

/** Reports that too few config servers answer, when that does not show that the cluster has stopped. */
export function noAnswerFinding({ configServers: count, seen, context }: Assessment): Finding {
  const { up, gone } = count
  const leaderless = up.filter((id) =>
    findCondition(
      seen.find((each) => each.id === id),
      'no-leader',
    ),
  )
  const confirmation = leaderless.length === 0 ? '' : `. ${listOf(leaderless)} cannot reach a leader either`
  return {
    name: 'no-answer',
    cause: `this host gets no answer from ${listOf(gone)}${reasonsOf(gone, seen)}${confirmation}`,
    effect: `It is unknown whether the cluster serves. The config servers that do not answer may be down, but they may also be busy or cut off from this host, and serve other clients`,
    ...together(
      bringBack(gone, quorumOf(count) - up.length, 'configsvc', context, seen),
      manually(`Run "${commandOf(context, 'doctor')}" on those hosts too`),
      context.by === 'dev' || leaderless.length === 0 ? undefined : manually(IF_MOVED),
      context.by === 'dev' ? undefined : manually(IF_LOST),
    ),
  }
}

/** The remedy when a quorum of the config servers will never return. */
function recovery(assessment: Assessment): Remedy | undefined {
  const { groups, context } = assessment
  const { by, options } = context
  if (by === 'dev') return undefined
  if (!isShownLost(assessment)) return manually(IF_LOST)
  const survivors = groups[0]?.members.up ?? []
  const host = survivors.length === 0 ? 'one surviving host' : `the host of ${survivors[0]}`
  const command =
    by === 'run'
      ? commandOf({ options: options.startsWith('--data ') ? options : '--data DIR' }, 'recover')
      : 'coppice recover CONFIG_DIR REPLICA_DIR'
  return manually(
    `If they are lost for good, and have not moved to other addresses, stop the servers on ${host} and rebuild the cluster there: ${command}. ` +
      'If no host survives, start a new cluster from a backup file: coppice init --listen HOST --restore FILE',
  )
}

/** A config service that is configured with too few servers to survive a failure. */
export function configRedundancyFindings({ ids, up }: Count, replicasUp: number, context: Context): Finding[] {
  if (ids.length > 2 || up.length < ids.length || context.by === 'dev') return []
  const remedy =
    context.by !== 'run'
      ? manually(
          `Start another config server with "coppice server configsvc --join", and add it: ${commandOf(context, 'configsvc add ID=HOST:PORT')}`,
        )
      : replicasUp >= 3
        ? manually('Wait: the hosts that have joined add their config servers automatically')
        : run('Bring the cluster to three hosts with "coppice join", using the line from', commandOf(context, 'invite'))
  return [
    {
      name: 'redundancy',
      cause: `the cluster has only ${ids.length === 1 ? 'one config server' : 'two config servers'} (${ids.join(', ')})`,
      effect: 'A single failure stops the config service, and with it all failovers',
      ...(raiseSize(context) ?? remedy),
      isAdvice: true,
    },
  ]
}

/** Config servers that were removed and are still running. */
export function removedConfigServers({ formerConfigServers }: ConfigState, seen: readonly ServerSummary[]): Finding[] {
  return seen
    .filter(({ id, kind, role }) => kind === 'config' && role !== 'unreachable' && formerConfigServers.includes(id))
    .map(({ id }) => ({
      name: 'removed',
      cause: `${id} was removed from the config servers and is still running`,
      effect: 'It has no vote and is not needed',
      next: `Stop ${id} permanently, and remove its address from --config, COPPICE_URL and coppice.json`,
      isAdvice: true,
    }))
}

/** Explains why no config server returned the state of the requested group. */
export function unknownGroup(assessment: Assessment): Finding[] {
  const { seen: all, context, isGroupUnknown: isConfirmed } = assessment
  const seen = all.filter(({ kind }) => kind === 'config')
  const silent = seen
    .filter(({ role }) => role === 'unreachable')
    .map(({ id }) => id)
    .sort()
  const restart = bringBack(silent, silent.length, 'configsvc', context, seen)
  const missing = `Missing: ${silent.join(', ')}${reasonsOf(silent, seen)}`
  const found = (cause: string, effect: string, remedy: Remedy): Finding[] => [{ name: NAME, cause, effect, ...remedy }]
  if (!isConfirmed && seen.some(({ role }) => role === 'leader'))
    return found(
      'no config server returned the state of this group in time',
      'The group may be healthy. The config service is slow, or has only just elected its leader',
      manually('Run this command again, with a longer --timeout'),
    )
  if (isConfirmed)
    return found(
      'the config servers do not know this group',
      'A group is formed when as many replicas have registered as it should have members',
      manually('Start the replicas, or correct the name in --group'),
    )
  if (seen.some(({ isWithheld }) => isWithheld === true))
    return found(
      'the token cannot be verified, because no member of the group is serving',
      'The group accepts no requests, and its servers reveal nothing more to this client',
      manually('Run this on a host of the cluster, where no token is needed: coppice doctor --data DIR'),
    )
  if (silent.length === 0) return [ELECTION]
  if (isQuorumUnknown(assessment)) return [noAnswerFinding(assessment)]
  if (seen.some((each) => findCondition(each, 'no-leader') !== undefined)) {
    const remedy = together(restart, manually(IF_MOVED), recovery(assessment))
    return found(
      `the config service has no leader, because it lacks a quorum. ${missing}`,
      WITHOUT_CONFIG_SERVICE,
      remedy,
    )
  }
  if (seen.some((each) => findCondition(each, 'not-formed') !== undefined))
    return found(
      `the config service has no leader, because forming a new cluster needs all config servers. ${missing}`,
      'No group exists until then',
      restart,
    )
  if (silent.length < seen.length)
    return found(
      `the config leader does not answer. ${missing}`,
      'It may have just failed or moved, or be cut off from this host alone',
      together(manually(ELECTION.next), restart),
    )
  return found(
    `no config server answers, so the state of the cluster is unknown${reasonsOf(silent, seen)}`,
    `Either this host is cut off from them, or they are down. ${WITHOUT_CONFIG_SERVICE}`,
    together(restart, context.by === 'run' ? recovery(assessment) : undefined),
  )
}
