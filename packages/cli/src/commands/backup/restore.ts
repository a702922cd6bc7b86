// coppice restore: the data of the first replica of a new cluster, from a backup.
import { existsSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { isName } from '@coppice/protocol'
import { CliError, EXIT } from '@coppice/server/internal/base'
import { MACHINE_FILE } from '@coppice/server/internal/host'
import type { Command } from 'commander'
import { restoredWords, restoreInto } from '../../backup/restore-into.js'
import { settingsFor } from '../../base/context.js'
import { countOption, idOption } from '../../base/options.js'
import { note, print, printJson } from '../../base/output.js'
import { CLUSTER_FILE } from '../../dev/cluster-file.js'

/** The replica with which `coppice dev` and `coppice init` begin. */
const FIRST_REPLICA = 'r1'

interface RestoreFlags {
  readonly id?: string
  readonly above?: number
}

export function addRestore(program: Command): void {
  program
    .command('restore')
    .description('begin a new cluster with a backup')
    .argument('<file>', 'of "coppice backup"; - reads stdin')
    .argument('[directory]', `data directory of the new cluster's first replica (default: DATA/${FIRST_REPLICA})`)
    .option('--id <id>', 'name of that replica (default: the last part of the directory)', idOption)
    .option('--above <index>', 'the highest index that anybody may remember, if it is above 2^44', countOption(0))
    .option('--machine <file>', 'of a group that hosts a machine of your own: its module')
    .addHelpText(
      'after',
      `
The directory must hold no data. Then start the new cluster: config servers with empty directories, this replica, and when it runs the other
replicas with empty directories; they learn from it. "coppice init --restore FILE" and "coppice dev --restore FILE" do all of that at once.

Versions and lock tokens go on far above those of the backup, so nobody meets one twice. Clients of the old cluster are refused by name
(WRONG_CLUSTER) and connect anew; what they watched from an old index is COMPACTED.

Examples:
  coppice restore monday.backup && coppice dev
  coppice restore monday.backup /var/lib/coppice/r1
  ssh safe cat monday.backup | coppice restore - /var/lib/coppice/r1`,
    )
    .action(async (path: string, given: string | undefined, flags: RestoreFlags, command: Command) => {
      const settings = settingsFor(command)
      const directory = resolve(given ?? join(settings.data, FIRST_REPLICA))
      const id = flags.id ?? basename(directory)
      if (!isName(id)) throw new CliError(EXIT.usage, `"${id}" is no name of a replica: give one with --id`)
      refuseSecondCluster(dirname(directory))
      const restored = await restoreInto(settings, path, { id, directory, above: flags.above })
      if (settings.output === 'json') return printJson(restored)
      print(`${directory}: ${restoredWords(restored)}`)
      note('Start it before the other replicas of the new cluster, which learn from it.')
    })
}

/** What runs here has data of its own. */
function refuseSecondCluster(directory: string): void {
  const file = [CLUSTER_FILE, MACHINE_FILE].find((name) => existsSync(join(directory, name)))
  if (file === undefined) return
  throw new CliError(
    EXIT.conditionNotMet,
    `${directory} belongs to a cluster (${file}). A backup begins a new one: move this directory away, or name another`,
  )
}
