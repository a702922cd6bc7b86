// coppice size: shows or sets the number of hosts that vote and hold the data (PROTOCOL P9).
import type { ClusterSize } from '@coppice/protocol'
import type { Command } from 'commander'
import { settingsFor } from '../../base/context.ts'
import { sizeOption } from '../../base/options.ts'
import { note, print, printJson, table } from '../../base/output.ts'

export function addSize(program: Command): void {
  program
    .command('size')
    .description('show or set the number of hosts that vote and hold the data')
    .argument('[size]', '1, 3, 5 or 7; the cluster survives the loss of 0, 1, 2 or 3 hosts', sizeOption)
    .addHelpText(
      'after',
      `
The cluster keeps serving. It grows as far as its hosts allow, and further when more hosts join. When it shrinks, hosts
that are down lose their votes first, then those in the zone with the most votes, then those with the highest addresses
other than the first host. They remain spares. If the command is interrupted or times out (default 2m), run it again.

A group keeps the members that "coppice group create --members", "coppice reconfigure" or "coppice replica" gave it.
Name it with --group to make it follow the size again. The first group always follows a size that you set, and so do
the groups that share its standbys.

Examples:
  coppice size
  coppice size 5 --data /var/lib/coppice
  coppice size 5 --group orders`,
    )
    .action(async (asked: ClusterSize | undefined, _flags, command: Command) => {
      const { readAllRegisters, resize } = await import('../../change/resize.ts')
      const settings = settingsFor(command)
      const { main, groups } =
        asked === undefined ? await readAllRegisters(settings) : await resize(settings, asked, note)
      const voters = main.configServers.map(({ id }) => id)
      const rows = groups.map(({ group, members, followsSize = false }) => ({ group, members, followsSize }))
      if (settings.output === 'json') return printJson({ size: main.size ?? null, voters, groups: rows })
      print(`size ${main.size ?? 'not set'}, voters: ${voters.join(', ')}`)
      const cells = rows.map(({ group, members, followsSize }) => [
        group,
        members.join(', '),
        followsSize ? 'yes' : 'no',
      ])
      print(table(['GROUP', 'MEMBERS', 'FOLLOWS THE SIZE'], cells))
    })
}
