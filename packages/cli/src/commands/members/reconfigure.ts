// coppice reconfigure: moves the group to other members.
import type { Command } from 'commander'
import { settingsFor } from '../../base/context.ts'
import { CHANGE_HELP, changeMembers } from '../../change/change-members.ts'

export function addReconfigure(program: Command): void {
  program
    .command('reconfigure')
    .description('move the group to these members; the first is primary')
    .requiredOption('--to <id,id,…>', 'members of the next epoch, primary first')
    .option(
      '--standby <id,id,…>',
      'replicas that keep a live copy, and step in for a failed member; no write waits for them',
    )
    .option('--dry-run', 'print the plan and change nothing')
    .addHelpText(
      'after',
      `${CHANGE_HELP}

After a failure, the group returns to these members. Without --group, a command that names or ends a standby also
changes the other groups that have the same layout.

Examples:
  coppice reconfigure --to r4,r2,r3
  coppice reconfigure --to r4,r2,r3 --dry-run
  coppice reconfigure --to r1,r2 --standby r3`,
    )
    .action(async (_flags, command: Command) => {
      const { to, standby, dryRun = false } = command.opts<{ to: string; standby?: string; dryRun?: boolean }>()
      const idsIn = (list: string | undefined): string[] => list?.split(',').map((id) => id.trim()) ?? []
      await changeMembers(settingsFor(command), { kind: 'to', ids: idsIn(to), standbys: idsIn(standby) }, dryRun)
    })
}
