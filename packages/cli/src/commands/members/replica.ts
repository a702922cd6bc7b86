// coppice replica: adds, removes or replaces members of the group.
import type { Command } from 'commander'
import { settingsFor } from '../../base/context.ts'
import { idOption } from '../../base/options.ts'
import { CHANGE_HELP, changeMembers } from '../../change/change-members.ts'
import type { Change } from '../../change/member-list.ts'

const collect = (id: string, before: readonly string[] = []): readonly string[] => [...before, idOption(id)]

export function addReplica(program: Command): void {
  const replica = program.command('replica').description('add, remove or replace members of the group')
  const verb = (name: string, what: string, example: string): Command =>
    replica
      .command(name)
      .description(what)
      .option('--dry-run', 'print the plan and change nothing')
      .addHelpText('after', `${CHANGE_HELP}\n\nExample:\n  ${example}`)
  const run = (command: Command, change: Change): Promise<void> =>
    changeMembers(settingsFor(command), change, command.opts<{ dryRun?: boolean }>().dryRun ?? false)

  verb('add', 'promote spares to members, without changing the primary', 'coppice replica add r4 --dry-run')
    .argument('<id...>', 'ids of spares', collect)
    .action((ids: string[], _flags, command: Command) => run(command, { kind: 'add', ids }))
  verb(
    'remove',
    'demote members to spares; if the primary is removed, the next member takes over',
    'coppice replica remove r3',
  )
    .argument('<id...>', 'ids of members', collect)
    .action((ids: string[], _flags, command: Command) => run(command, { kind: 'remove', ids }))
  verb('replace', 'replace a member with a spare', 'coppice replica replace r3 r4')
    .argument('<old>', 'a member', idOption)
    .argument('<new>', 'a spare', idOption)
    .action((old: string, by: string, _flags, command: Command) => run(command, { kind: 'replace', old, by }))
}
