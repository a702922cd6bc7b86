// coppice group: manages the groups of a cluster, which are independent replicated state machines on the same servers.
import { printedCommand, ExitError, EXIT, shellWord } from '@coppice/server/internal/base'
import type { ConfigState } from '@coppice/protocol'
import type { Command } from 'commander'
import { settingsFor } from '../../base/context.ts'
import { countOption, idOption, KEEP_EXPIRED } from '../../base/options.ts'
import { note, print, printJson } from '../../base/output.ts'
import type { Settings } from '../../base/settings.ts'
import { groupsNow, uploadPiece } from '../../groups/ask-groups.ts'
import { groupsTable } from '../../groups/groups-table.ts'
import { createGroup, extendGroup } from '../../groups/create-group.ts'
import { removeGroup } from '../../groups/remove-group.ts'

const DEFAULT_TIMEOUT_MS = 10_000
/** The timeout of a restore. It is long, because every member copies the whole state before a restored group starts. */
const RESTORE_TIMEOUT_MS = 600_000

interface CreateFlags {
  readonly members?: number
  readonly restore?: string
  readonly keepExpired?: boolean
  readonly source?: string
  readonly machine?: string
}

async function create(settings: Settings, group: string, flags: CreateFlags): Promise<ConfigState> {
  const { members, restore, source, keepExpired } = flags
  if (restore === undefined) {
    if (source !== undefined) throw new ExitError(EXIT.usage, '--source requires --restore')
    return createGroup(settings, { group, machine: settings.machine, members })
  }
  const { withGroupInFile } = await import('@coppice/server/internal/backup/operations')
  return withGroupInFile(settings, restore, { name: group, source }, ({ machine, wanted, upload }) =>
    createGroup(settings, {
      group,
      machine: flags.machine ?? machine ?? settings.machine,
      members,
      formerMembers: wanted,
      keepExpired,
      upload: (place) => upload(place.id, (isFirst, piece) => uploadPiece(settings, place, group, isFirst, piece)),
      startTimeoutMs: RESTORE_TIMEOUT_MS,
    }),
  )
}

export function addGroup(program: Command): void {
  const group = program
    .command('group')
    .description('manage groups: replicated state machines that share the servers of a cluster')

  group
    .command('create')
    .description('create a group on the running replicas')
    .argument('<name>', '1–64 of a–z 0–9 . _ -', idOption)
    .option('--machine <file>', 'host the state machine that this module defines, instead of the key-value store')
    .option('--members <n>', 'a fixed number of members (default: follow the size of the cluster)', countOption(1))
    .option('--restore <file>', 'start from a backup file: a path or s3://BUCKET/KEY; - reads stdin')
    .option('--source <group>', 'with --restore: the group in the file (default: NAME, or its only group)', idOption)
    .option(...KEEP_EXPIRED)
    .option('--identity <file>', 'the private key of an encrypted backup file')
    .option('--cluster <id>', 'the history to take from a directory of backups that holds several')
    .addHelpText(
      'after',
      `
Every replica of the cluster hosts the group, as a member or a spare. Each group has its own primary, log and epochs.
Clients select it with --group NAME, or with the option "group".

The module of a state machine must be on each server, below its --machines directory (for "coppice dev", the directory
in which it was started). A relative FILE is resolved there.

Examples:
  coppice group create orders
  coppice group create seats --machine seats.ts --members 5
  coppice --group orders kv put 1 paid`,
    )
    .action(async (name: string, _flags, command: Command) => {
      const settings = settingsFor(command)
      const { epoch, members: ids } = await create(settings, name, command.opts<CreateFlags>())
      if (settings.output === 'json') return printJson({ group: name, epoch, members: ids })
      print(`group ${name}, epoch ${epoch}: ${ids.join(', ')}`)
    })

  group
    .command('extend')
    .description('host a group on the replicas that lack it; replicas also do this when they start')
    .argument('<name>', 'the name of the group', idOption)
    .addHelpText('after', '\nExample:\n  coppice group extend orders')
    .action(async (name: string, _flags, command: Command) => {
      const settings = settingsFor(command)
      const servers = (await extendGroup(settings, name)).map(({ id }) => id)
      if (settings.output === 'json') return printJson({ group: name, servers })
      print(
        servers.length === 0
          ? `all replicas host group ${name}`
          : `group ${name} is now also hosted by ${servers.join(', ')}`,
      )
    })

  group
    .command('ls')
    .description('list all groups with their epochs and members')
    .addHelpText('after', '\nExample:\n  coppice group ls -o json')
    .action(async (_flags, command: Command) => {
      const settings = settingsFor(command)
      const groups = await groupsNow(settings, DEFAULT_TIMEOUT_MS)
      if (settings.output === 'json') printJson([...groups].map(([name, stats]) => ({ group: name, ...stats })))
      else print(groupsTable(groups))
    })

  group
    .command('rm')
    .description('remove a group; its servers move its data to removed-groups')
    .argument('<name>', 'the name of the group', idOption)
    .option('--yes', 'confirm the removal')
    .addHelpText(
      'after',
      `
Afterwards the group cannot be read or written, and its name cannot be used again. The data is moved to removed-groups
in each server's data directory, where you can delete it.

Example:
  coppice group rm orders --yes`,
    )
    .action(async (name: string, _flags, command: Command) => {
      const settings = settingsFor(command)
      if (command.opts<{ yes?: boolean }>().yes !== true)
        throw new ExitError(
          EXIT.usage,
          `this removes group ${name} permanently, for all clients; to confirm, run: ${printedCommand(`group rm ${shellWord(name)} --yes`)}`,
        )
      const data = await removeGroup(settings, name)
      if (settings.output === 'json') return printJson({ group: name, data })
      print(`group ${name} was removed`)
      for (const each of data) note(`${each.id} moved the data of the group to ${each.data}`)
    })
}
