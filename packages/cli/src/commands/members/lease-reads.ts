// coppice lease-reads: shows or sets whether the members of all groups answer reads under a lease (PROTOCOL L5).
import { DEFAULT_GROUP } from '@coppice/protocol'
import { Argument, type Command } from 'commander'
import { settingsFor, withAdmin } from '../../base/context.ts'
import { print, printJson, table } from '../../base/output.ts'

export function addLeaseReads(program: Command): void {
  program
    .command('lease-reads')
    .description('show or set whether reads rely on clocks')
    .addArgument(new Argument('[mode]', 'with off, all members confirm each read').choices(['on', 'off']))
    .addHelpText(
      'after',
      `
A member with a lease answers reads alone. If its virtual machine is paused together with its clocks, it can return old
values for up to a second after it resumes. Turn lease reads off on such hosts. Each read then costs a round trip to the
other members, and waits for a failover if one of them is down.

The setting applies to all groups, also to later ones. A secured cluster therefore needs --data on a host, or an admin
token of all groups. If the command is interrupted, run it again.

Examples:
  coppice lease-reads
  coppice lease-reads off`,
    )
    .action(async (mode: 'on' | 'off' | undefined, _flags, command: Command) => {
      const { change, DEFAULT_TIMEOUT_MS, readAllRegisters } = await import('../../change/resize.ts')
      const settings = settingsFor(command)
      const setIn = (group: string) =>
        withAdmin({ ...settings, group }, DEFAULT_TIMEOUT_MS, (admin) =>
          change((adminId) => admin.setLeaseReads(mode === 'on', adminId)),
        )
      const readAll = async () =>
        (await readAllRegisters(settings)).groups.map(({ group, params }) => ({ group, leaseReads: params.leaseReads }))
      // A token that some group does not know fails here, before any change.
      let groups = await readAll()
      if (mode !== undefined) {
        // A group that is created later takes the setting of the first one.
        await setIn(DEFAULT_GROUP)
        groups = (await readAll()).map(({ group }) => ({ group, leaseReads: mode === 'on' }))
        for (const { group } of groups) if (group !== DEFAULT_GROUP) await setIn(group)
      }
      if (settings.output === 'json') return printJson({ groups })
      const rows = groups.map(({ group, leaseReads }) => [group, leaseReads ? 'on' : 'off'])
      print(table(['GROUP', 'LEASE READS'], rows))
    })
}
