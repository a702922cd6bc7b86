// States how many hosts may fail, and finds layouts that survive less than they seem to.
import type { FailureTolerance, GroupName, Liveness } from '@coppice/protocol'
import {
  demotedVoters,
  failureTolerance,
  hostOfAddress,
  hostsThatMayVote,
  isLoopback,
  separatedHosts,
  sharesHost,
  sizeFor,
} from '@coppice/protocol/internal/helpers'
import { listOf, mergedAcrossGroups, type Finding } from '../finding.ts'
import { commandOf, manually, run, together, type Remedy } from '../remedies.ts'
import type { Assessment } from '../view/assessment.ts'
import type { InspectedCluster } from '../view/inspection.ts'
import { spreadOverZones } from './zones.ts'

const NAME = 'failure-tolerance'
/** The loss of a zone can be survived only with this many zones. */
const MIN_ZONES = 3

/** The failure tolerance of one group. */
export interface GroupTolerance extends FailureTolerance {
  readonly group: GroupName
}

/** The failure tolerance of the group that survives least, or undefined if the config leader does not report it. */
export function toleranceOf(liveness: Liveness | undefined): GroupTolerance | undefined {
  return tolerancesOf(liveness).sort((x, y) => x.hosts - y.hosts || y.promised - x.promised)[0]
}

/** For example "1 host, but the size promises 2; limited by 3 running config servers". */
export function describeTolerance(tolerance: GroupTolerance): string {
  const { hosts, zones, promised, group } = tolerance
  const ofZones = zones === null ? '' : ` or ${counted(zones, 'zone')}`
  const less = isLessThanPromised(tolerance) ? `, but the size promises ${promised}` : ''
  return `${counted(hosts, 'host')}${ofZones}${less}; limited by ${describeLimit(tolerance, group)}`
}

/** Servers that share a host do not count here, because a cluster on one machine was never meant to survive it. */
export function isLessThanPromised({ servers, promised }: FailureTolerance): boolean {
  return servers < promised
}

/** The findings are advice, because nothing has failed. The findings about failed servers state their own effect. */
export function toleranceFindings(assessment: Assessment, { servers }: InspectedCluster): Finding[] {
  const { state, liveness, groups } = assessment
  if (state === undefined) return []
  // Individual servers may use the same ports as hosts do.
  const mayBeHosts = servers.every(({ kind, vitals }) => kind !== 'config' || (vitals?.startedBy ?? 'run') === 'run')
  const isOfHosts =
    mayBeHosts && state.configServers.every((voter) => state.servers.some((replica) => sharesHost(voter, replica)))
  const found = groups.flatMap(({ group, wanted }) => {
    const tolerance = liveness && failureTolerance(liveness, group)
    // The register alone shows a lack of voters, so that finding does not depend on a leader that is new or slow.
    const promised = tolerance?.promised ?? minorityOf(wanted)
    const finding =
      tooFewVoters(group, promised, assessment, isOfHosts) ??
      (tolerance && badPlacement({ group, ...tolerance }, assessment, isOfHosts))
    return finding === undefined ? [] : { name: NAME, ...finding, groups: [group], isAdvice: true as const }
  })
  return [...separatedFindings(liveness), ...interruptedResizeFindings(assessment), ...mergedAcrossGroups(found)]
}

function separatedFindings(liveness: Liveness | undefined): Finding[] {
  const pairs = liveness === undefined ? [] : separatedHosts(liveness)
  if (pairs.length === 0) return []
  const isLimiting = tolerancesOf(liveness).some(({ limit }) => limit === 'reachability')
  return [
    {
      name: 'separated-hosts',
      cause: `some hosts cannot reach each other: ${pairs.map(listOf).join('; ')}`,
      effect: 'Only hosts that all reach each other count towards the failure tolerance',
      next: 'Check the routes and firewalls between them: each host must reach the ports of all other hosts',
      isAdvice: true,
      ...(!isLimiting && { isHint: true }),
    },
  ]
}

/** A cluster grows by itself, but only commands remove voters. `coppice size` records a first size as its last step. */
function interruptedResizeFindings({ state, liveness, context }: Assessment): Finding[] {
  const { size, hasQuorum } = context
  const voters = state!.configServers.length
  const demoted = demotedVoters(state!)
  if (hasQuorum && demoted.length > 0)
    return [
      {
        name: 'size',
        cause: `a demotion is incomplete: ${listOf(demoted)} can still vote`,
        effect: 'The members stay where they are, and the cluster does not complete it by itself',
        ...run(
          'Unless the command is still running, repeat it',
          commandOf(context, `host demote ${demoted.join(' ')}`),
        ),
        isAdvice: true,
      },
    ]
  const isFollowed = Object.values(liveness?.groups ?? {}).some(({ followsSize }) => followsSize === true)
  if (!hasQuorum || (size === undefined ? !isFollowed : voters <= size)) return []
  const sign =
    size === undefined
      ? 'groups follow a size that is not set'
      : `the size is ${size}, but ${voters} config servers vote`
  return [
    {
      name: 'size',
      cause: `a change of the size is incomplete: ${sign}`,
      effect: 'The cluster does not complete it by itself',
      ...run(
        'Unless the command is still running, set the size again',
        commandOf(context, `size ${size ?? sizeFor(voters)}`),
      ),
      isAdvice: true,
    },
  ]
}

type Text = Pick<Finding, 'cause' | 'effect' | 'isHint'> & Remedy

function minorityOf(count: number): number {
  return Math.floor((count - 1) / 2)
}

function tooFewVoters(
  group: GroupName,
  promised: number,
  { state, context }: Assessment,
  isOfHosts: boolean,
): Text | undefined {
  const [voters, hosts] = [state!.configServers.length, hostsThatMayVote(state!)]
  // A register of a release before 0.7.0 has no size, and then at most three hosts get a vote.
  const isUnsized = isOfHosts && context.size === undefined && 2 * promised + 1 <= voters
  const needed = sizeFor(isUnsized ? hosts : 2 * promised + 1)
  // Another finding reports a cluster with one or two config servers.
  if (voters >= needed || voters < 3 || !context.hasQuorum || context.by === 'dev') return undefined
  const individually = manually(
    `If the servers were started with "coppice server", start ${needed - voters} more with "coppice server configsvc --join", and add each: ${commandOf(context, 'configsvc add ID=HOST:PORT')}`,
  )
  const ofHosts =
    hosts < needed
      ? run(
          `Bring the cluster to ${needed} hosts with "coppice join", using the line from`,
          commandOf(context, 'invite'),
        )
      : run(`To get ${needed} voters and members`, commandOf(context, `size ${needed}`))
  return {
    cause: `only ${voters} config servers vote, and surviving the loss of ${minorityOf(needed)} hosts takes ${needed} voters`,
    effect: `Group ${group} survives the loss of at most ${counted(minorityOf(voters), 'host')}`,
    ...(isUnsized && { isHint: true }),
    ...together(isOfHosts ? ofHosts : undefined, isOfHosts && context.by === 'run' ? undefined : individually),
  }
}

function badPlacement(tolerance: GroupTolerance, assessment: Assessment, isOfHosts: boolean): Text | undefined {
  const { places = {} } = assessment.liveness!
  const { group, hosts, zones, promised, limit, limitedBy } = tolerance
  const shared = [...new Set(limitedBy.map((id) => hostOfAddress(places[id]!.address)))]
  if (limit === 'shared-host' && hosts < promised && !shared.every(isLoopback))
    return {
      cause: `several config servers or replicas run on ${listOf(shared)}`,
      effect: `Group ${group} survives the loss of ${counted(hosts, 'host')}, but its size promises ${promised}`,
      isHint: true,
      ...manually('Give each config server and each replica a host of its own; one of each may share a host'),
    }
  const { nonVoting = [] } = assessment.liveness!.groups[group]!
  const all = new Set(Object.entries(places).flatMap(([id, { zone }]) => (nonVoting.includes(id) ? [] : (zone ?? []))))
  if (zones !== 0 || hosts === 0 || all.size < MIN_ZONES) return undefined
  return {
    cause: `the hosts are in ${all.size} zones, but one of them has too many of the config servers or members`,
    effect: `Group ${group} does not survive the loss of that zone`,
    isHint: true,
    ...spreadOverZones(group, assessment, isOfHosts),
  }
}

function tolerancesOf(liveness: Liveness | undefined): GroupTolerance[] {
  return Object.keys(liveness?.groups ?? {}).flatMap((group) => {
    const tolerance = failureTolerance(liveness!, group)
    return tolerance === undefined ? [] : { group, ...tolerance }
  })
}

function describeLimit({ limit, limitedBy }: FailureTolerance, group: GroupName): string {
  switch (limit) {
    case 'voters':
      return counted(limitedBy.length, 'running config server')
    case 'members':
      return `${counted(limitedBy.length, 'running member')} of group ${group}`
    case 'space':
      return `the free space of ${listOf(limitedBy)}`
    case 'reachability':
      return `${listOf(limitedBy)}, which other hosts cannot dial`
    case 'shared-host':
      return 'servers that share a host'
  }
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}
