// coppice host: removes a lost host with all of its roles.
import type { Command } from 'commander'
import { settingsFor } from '../../base/context.js'
import { note, print, printJson } from '../../base/output.js'

export function addHost(program: Command): void {
  program
    .command('host')
    .description('manage the hosts of a cluster; "coppice join" adds one')
    .command('remove')
    .description('remove lost hosts: their config servers, and their replicas in all groups')
    .argument('<name...>', 'the id of one of its servers, or its host name or IP address')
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
      const { planHostRemoval, removeHosts } = await import('../../groups/remove-host.js')
      const settings = settingsFor(command)
      const removal = await planHostRemoval(settings, names)
      if (!dryRun) await removeHosts(settings, removal, note)
      if (settings.output === 'json') return printJson({ ...removal, dryRun })
      const ids = [...removal.configServers, ...removal.replicas]
      print(ids.length === 0 ? 'already removed' : `${dryRun ? 'would remove' : 'removed'} ${ids.join(', ')}`)
    })
}
