// coppice host: removes a lost host with all of its roles, promotes a standby, or demotes a host to a standby.
import type { Command } from 'commander'
import { settingsFor } from '../../base/context.ts'
import { note, print, printJson } from '../../base/output.ts'

const NAME_HELP = 'the id of one of its servers, or its host name or IP address'

export function addHost(program: Command): void {
  const host = program.command('host').description('manage the hosts of a cluster; "coppice join" adds one')
  host
    .command('remove')
    .description('remove lost hosts: their config servers, and their replicas in all groups')
    .argument('<name...>', NAME_HELP)
    .option('--dry-run', 'print what would be removed, and change nothing')
    .addHelpText(
      'after',
      `
The servers must be down, and the config service must have a quorum. Each group keeps its target number of members, so a spare or the next host that
joins takes over. If the command is interrupted, run it again. A removed host that starts again with its data becomes a spare; to lock it out,
replace the CA with "coppice certs rotate-ca --without".

Examples:
  coppice host remove r3 --dry-run
  coppice host remove r3 --data /var/lib/coppice`,
    )
    .action(async (names: string[], { dryRun = false }: { dryRun?: boolean }, command: Command) => {
      const { planHostRemoval, removeHosts } = await import('../../groups/remove-host.ts')
      const settings = settingsFor(command)
      const removal = await planHostRemoval(settings, names)
      if (!dryRun) await removeHosts(settings, removal, note)
      if (settings.output === 'json') return printJson({ ...removal, dryRun })
      const ids = [...removal.configServers, ...removal.replicas]
      print(ids.length === 0 ? 'already removed' : `${dryRun ? 'would remove' : 'removed'} ${ids.join(', ')}`)
    })
  host
    .command('promote')
    .description('let standbys vote and become members, with the data that they have')
    .argument('<name...>', NAME_HELP)
    .addHelpText(
      'after',
      `
A host takes a vote at once if the cluster has fewer voters than its size. Otherwise it keeps its live copy, and takes
the next vote that becomes vacant. To move a cluster, promote the hosts of one site, and then demote those of the other.

Examples:
  coppice host promote r2 r3 --data /var/lib/coppice`,
    )
    .action((names: string[], _flags, command: Command) => changeRolesOf(names, true, command))
  host
    .command('demote')
    .description('make hosts standbys that keep a live copy, and neither vote nor are members')
    .argument('<name...>', NAME_HELP)
    .addHelpText(
      'after',
      `
The cluster keeps serving, and other hosts take the votes and the places in all groups. Without enough of them, it
continues with fewer voters and members. If the command is interrupted or times out (default 2m), run it again.

Examples:
  coppice host demote r2 r3 --data /var/lib/coppice`,
    )
    .action((names: string[], _flags, command: Command) => changeRolesOf(names, false, command))
}

async function changeRolesOf(names: readonly string[], mayVote: boolean, command: Command): Promise<void> {
  const { changeRoles } = await import('../../change/host-roles.ts')
  const settings = settingsFor(command)
  const roles = await changeRoles(settings, names, mayVote, note)
  if (settings.output === 'json') return printJson(roles)
  const { replicas, voters, members } = roles
  print(
    `${mayVote ? 'promoted' : 'demoted'} ${replicas.join(', ')}; voters: ${voters.join(', ')}; members: ${members.join(', ')}`,
  )
}
