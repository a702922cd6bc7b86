// Describes a recovery plan to the operator who must confirm it. It claims only what the survivor's disks prove.
import { describeDroppedHistory, describeMissing, lostField } from '../read/missing-keys.ts'
import type { RecoveryCa } from './recovery-ca.ts'
import type { GroupPlan, RecoveryPlan } from './recovery-plan.ts'

export function describePlan(plan: RecoveryPlan, ca: RecoveryCa['source'] | undefined): string {
  const { clusterId, configServer, replica, groups, missing, lost, silent } = plan
  const isCertain = missing.length + lost.length > 0 || groups.some(({ standing }) => standing !== 'standby')
  return [
    `Recovery of cluster ${clusterId} from this host (${configServer.id}, ${replica.id}):`,
    ...groups.map((group) => `  group ${group.group}: ${describeGroup(group)}`),
    ...missing.map(({ group, reason }) => `  group ${group}: LOST, because ${reason}`),
    ...(plan.knowsAllGroups ? [] : [UNKNOWN_GROUPS]),
    ...lost.map((item) => `  ${describeMissing(item)}`),
    ...plan.withoutHistory.map((group) => `  ${describeDroppedHistory(group)}`),
    '',
    ...(plan.fenced ? [describeSuccessor(plan)] : []),
    ...(silent.length === 0 || plan.fenced ? [] : [describeSilence(silent)]),
    plan.lossless && lost.length === 0
      ? 'No acknowledged write is lost, provided that the other hosts did not continue without this one before they failed.'
      : `The recovered cluster ${isCertain ? 'will' : 'may'} lack acknowledged writes. Prefer another surviving host or a newer backup file, if there is one.`,
    'Writes that were in flight may take effect.',
    `${configServer.id} becomes the only config server, and ${replica.id} the only member of every group. The old stores are kept.`,
    'The other hosts stop, and are fenced off, as soon as they or a client reach this one. They keep their data, and report the writes that this host lacks.',
    ...(ca === 'backup' ? ["The key of the cluster's CA is taken from the backup."] : []),
    ca === 'new'
      ? "This host does not have the key of the cluster's CA, so a new CA is created: the URL of every application will change. To keep the CA, add --ca-from BACKUP --identity KEY."
      : `Applications must reconnect. They keep their token, and their URL if it names ${configServer.address}.`,
  ].join('\n')
}

const UNKNOWN_GROUPS =
  '  any other group: LOST. This host has no vote, so it cannot name a group that was created while it was cut off'

function describeSuccessor({ successor }: RecoveryPlan): string {
  return (
    `This host's cluster was already replaced${successor === undefined ? '' : ` by ${successor}`}. A recovery here replaces that cluster in turn, and lacks all that it has written. ` +
    'To keep that cluster and only save the writes of this host, use --export instead.'
  )
}

/** The warning about config servers at these addresses, whose state a recovery or a restore cannot know. */
export function describeSilence(addresses: readonly string[]): string {
  return (
    `No config server answers at ${addresses.join(', ')}. This host cannot know whether those hosts are down or only cut off from here. ` +
    'If they are alive, they may still acknowledge writes, which the new cluster will lack. Check those hosts first.'
  )
}

function describeGroup({ standing, completeThrough, newestEpoch, currentAtMs }: GroupPlan): string {
  if (standing === 'standby')
    return `STANDBY, has every write acknowledged before ${new Date(currentAtMs!).toISOString()}; later ones may be lost`
  if (standing === 'member') return `member of epoch ${newestEpoch}, has every write acknowledged up to that epoch`
  if (standing === 'spare') return 'INCOMPLETE, this host was still copying the group and never became a member'
  return completeThrough === 0
    ? 'INCOMPLETE, this host was catching up, and any acknowledged write may be missing'
    : `INCOMPLETE, has the writes up to epoch ${completeThrough}, but the group continued to epoch ${newestEpoch} without this host`
}

export function planAsJson(plan: RecoveryPlan, ca: RecoveryCa['source'] | undefined): object {
  const { clusterId, lossless, groups, missing, lost, withoutHistory, silent, successor } = plan
  return {
    replaces: clusterId,
    lossless: lossless && lost.length === 0,
    groups: groups.map(({ group, standing, completeThrough, newestEpoch, currentAtMs, store }) => {
      const time = currentAtMs !== undefined && { completeUntil: new Date(currentAtMs).toISOString() }
      return { group, standing, completeThrough, newestEpoch, ...time, index: store.end }
    }),
    missing,
    knowsAllGroups: plan.knowsAllGroups,
    ...(ca !== undefined && { ca }),
    ...lostField(lost),
    ...(withoutHistory.length > 0 && { withoutHistory }),
    unreachable: silent,
    replacedBy: successor ?? null,
  }
}
