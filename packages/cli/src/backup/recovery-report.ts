// Describes a recovery plan to the operator who must confirm it. It claims only what the survivor's disks prove.
import type { GroupPlan, RecoveryPlan } from '@coppice/server/internal/rebuild'

export function describePlan(plan: RecoveryPlan, keepsCa: boolean | undefined): string {
  const { clusterId, configServer, replica, groups, missing } = plan
  return [
    `Recovery of cluster ${clusterId} from this host (${configServer.id}, ${replica.id}):`,
    ...groups.map((group) => `  group ${group.group}: ${describeGroup(group)}`),
    ...missing.map(({ group, reason }) => `  group ${group}: LOST, because ${reason}`),
    '',
    ...(plan.fenced ? ['This host was fenced off. Everything that the newer cluster has written is LOST.'] : []),
    plan.lossless
      ? 'No acknowledged write is lost, provided that the other hosts did not continue without this one before they failed.'
      : 'Acknowledged data will be lost. Prefer another surviving host or a newer backup file, if there is one.',
    'Writes that were in flight may take effect.',
    `${configServer.id} becomes the only config server, and ${replica.id} the only member of every group. The old stores are kept.`,
    'The other hosts are fenced off as soon as they reach this one. They can come back only as new hosts.',
    keepsCa === false
      ? "This host does not have the key of the cluster's CA, so a new CA is created: the URL of every application will change."
      : `Applications must reconnect. They keep their token, and their URL if it names ${configServer.address}.`,
  ].join('\n')
}

function describeGroup({ standing, completeThrough, newestEpoch }: GroupPlan): string {
  if (standing === 'member') return `member of epoch ${newestEpoch}, has every write acknowledged up to that epoch`
  if (standing === 'spare') return 'INCOMPLETE, this host was still copying the group and never became a member'
  return completeThrough === 0
    ? 'INCOMPLETE, this host was catching up, and any acknowledged write may be missing'
    : `INCOMPLETE, has the writes up to epoch ${completeThrough}, but the group continued to epoch ${newestEpoch} without this host`
}

export function planAsJson({ clusterId, lossless, groups, missing }: RecoveryPlan): object {
  return {
    replaces: clusterId,
    lossless,
    groups: groups.map(({ group, standing, completeThrough, newestEpoch, store }) => {
      return { group, standing, completeThrough, newestEpoch, index: store.end }
    }),
    missing,
  }
}
