// Names the servers that the config leader finds clearly slower than the other members, with the cause.
import type { SlowServer } from '@coppice/protocol'
import type { Finding } from '../finding.ts'
import type { GroupHealth } from '../view/group-health.ts'
import { manually } from '../remedies.ts'

const CHECKS: Readonly<Record<SlowServer['cause'], string>> = {
  cpu: 'Check what uses the processors of its host (top), and whether the host is throttled or overcommitted',
  link: 'Check the network path to its host (ping, mtr). If the distance is intended, give the replicas zones (--zone)',
  disk: 'Check what else uses that disk (iostat -x 1), or add a host with a faster disk',
}

export function slowServerFindings({ group, members, wanted, slow }: GroupHealth): Finding[] {
  const size = members.ids.length
  const rest = size < wanted ? `, which has ${size} of ${wanted} members and so keeps fewer copies of its data,` : ''
  return slow.map(({ id, cause, why }) => ({
    name: `slow-${cause}`,
    cause: `${id} ${why}`,
    effect: members.ids.includes(id)
      ? `Every write of group ${group} waits for it`
      : `It is kept out of group ${group}${rest} until it keeps pace again`,
    ...manually(CHECKS[cause]),
    groups: [group],
  }))
}
