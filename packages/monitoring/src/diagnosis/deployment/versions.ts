// Finds servers that were missed in an upgrade.
import { listOf, type Finding } from '../finding.ts'
import type { InspectedCluster } from '../view/inspection.ts'

export function versionFindings({ servers }: InspectedCluster): Finding[] {
  const known = servers.flatMap(({ id, status }) => (status === undefined ? [] : [{ id, status }]))
  const speaks = ({ status }: (typeof known)[number]): number => status.protocol ?? 0
  const newest = Math.max(...known.map(speaks))
  const old = known.filter((server) => speaks(server) < newest)
  if (old.length === 0) return []
  const versions = listOf([...new Set(old.map(({ status }) => status.version))])
  const ofOthers = known.find((server) => speaks(server) === newest)!.status.version
  // Omit the older servers' version number if it equals that of the newer servers. The numbers can be equal because a
  // development build already has the number of the next release.
  const which = versions === ofOthers ? '' : ` (${versions})`
  return [
    {
      name: 'version',
      cause: `${listOf(old.map(({ id }) => id))} ${old.length === 1 ? 'runs' : 'run'} an older version${which} than the others (${ofOthers})`,
      effect:
        'Some new features stay disabled until all servers are upgraded, and an older standby cannot follow a group in a new format',
      next: `Install the new version there, and restart the servers one at a time with coppice restart`,
    },
  ]
}
