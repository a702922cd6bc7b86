// Finds replicas that do not host an additional group, and therefore cannot replace its members or keep a copy.
import { standbysOfCluster } from '../../metrics/standby-groups.ts'
import { listOf, type Finding } from '../finding.ts'
import type { InspectedCluster } from '../view/inspection.ts'
import { commandOf, manually, run, type Context } from '../remedies.ts'

export function hostedGroupFindings({ servers, liveness }: InspectedCluster, context: Context): Finding[] {
  const replicas = servers.flatMap(({ id, groups }) => (groups === undefined ? [] : [{ id, groups }]))
  const additional = new Map(replicas.flatMap(({ groups }) => groups.slice(1)).map((each) => [each.group, each]))
  const standbys = liveness === undefined ? [] : standbysOfCluster(liveness)
  return [...additional.values()].flatMap(({ group, machine }) => {
    const lacking = replicas.filter(({ groups }) => groups.every((each) => each.group !== group)).map(({ id }) => id)
    if (lacking.length === 0 || !context.hasQuorum) return []
    // A server that has missed the removal of a group moves its data aside by itself.
    if (liveness !== undefined && liveness.groups[group] === undefined) return []
    const copies = lacking.filter((id) => standbys.includes(id))
    const command = commandOf(context, `group extend ${group}`)
    return [
      {
        name: 'groups',
        cause: `${listOf(lacking)} ${lacking.length === 1 ? 'does' : 'do'} not host group ${group}`,
        effect:
          copies.length > 0
            ? `A recovery from the standby ${copies.join(' or ')} would lose that group`
            : `${lacking.length === 1 ? 'It' : 'They'} cannot replace a member of that group`,
        groups: [group],
        ...(copies.length === 0 && { isAdvice: true }),
        ...(machine === undefined
          ? run('Extend the group', command)
          : manually(
              `Put ${machine} into the --machines directory there, or restart with --machines DIR if it has none. Then run: ${command}`,
            )),
      },
    ]
  })
}
