// coppice restore: restores a backup file into the first replica of a new cluster.
import { existsSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { isName } from '@coppice/protocol'
import { lostField } from '@coppice/server/internal/backup'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import { MACHINE_FILE, CLUSTER_FILE } from '@coppice/server/internal/host'
import type { Command } from 'commander'
import { settingsFor } from '../../base/context.ts'
import { countOption, idOption, KEEP_EXPIRED } from '../../base/options.ts'
import { note, print, printJson } from '../../base/output.ts'

/** The replica with which `coppice dev` and `coppice init` begin. */
const FIRST_REPLICA = 'r1'

interface RestoreFlags {
  readonly id?: string
  readonly above?: number
  readonly keepExpired?: boolean
  readonly holdVersion?: string
}

export function addRestore(program: Command): void {
  program
    .command('restore')
    .description('restore a backup file into the first replica of a new cluster')
    .argument('<file>', 'a file of "coppice backup": a path or s3://BUCKET/KEY; - reads stdin')
    .argument('[directory]', `data directory of the new cluster's first replica (default: DATA/${FIRST_REPLICA})`)
    .option('--id <id>', 'id of that replica (default: the last component of the directory)', idOption)
    .option(
      '--above <index>',
      "the highest index that any client may have seen, if this host's clock is behind",
      countOption(0),
    )
    .option('--machine <file>', "the module of the first group's state machine (default: the code in the file)")
    .option('--hold-version <release>', 'fail unless this release, which is 0.11.0, can open the store')
    .option(...KEEP_EXPIRED)
    .option('--identity <file>', 'the private key of an encrypted backup file')
    .option('--cluster <id>', 'the history to take from a directory of backups that holds several')
    .addHelpText(
      'after',
      `
This command is for servers that are started one by one; "coppice init --restore" and "coppice dev --restore" do everything at once.
The directory must hold no data. It receives all groups of the file. Then start config servers with empty directories, this replica, and
after it the other replicas with empty directories.

Versions and fencing tokens continue far above those of the backup. Open connections to the old cluster fail with WRONG_CLUSTER, and
applications must connect again. A watch from an old index fails with COMPACTED.

Examples:
  coppice restore monday.backup && coppice dev
  coppice restore monday.backup /var/lib/coppice/r1
  ssh safe cat monday.backup | coppice restore - /var/lib/coppice/r1`,
    )
    .action(async (path: string, given: string | undefined, flags: RestoreFlags, command: Command) => {
      const settings = settingsFor(command, 'host')
      const directory = resolve(given ?? join(settings.data, FIRST_REPLICA))
      const id = flags.id ?? basename(directory)
      if (!isName(id)) throw new ExitError(EXIT.usage, `"${id}" is not a valid replica id: give one with --id`)
      refuseSecondCluster(dirname(directory))
      const { describeRestored, lostIn, restoreInto } = await import('@coppice/server/internal/backup/operations')
      const restored = await restoreInto(settings, path, {
        id,
        directory,
        above: flags.above,
        keepExpired: flags.keepExpired,
        // A hold in the environment is that of the servers, which also run data of a newer format.
        readableBy: flags.holdVersion === undefined ? undefined : settings.holdVersion,
      })
      const { group, index, backup } = restored[0]!
      const { cluster, index: backupIndex } = backup
      const groups = restored.map((each) => each.group)
      const expired = restored.reduce((sum, each) => sum + each.expired, 0)
      const result = { id, directory, cluster, group, backupIndex, index, groups, expired }
      if (settings.output === 'json') return printJson({ ...result, ...lostField(lostIn(restored)) })
      print(`${directory}: ${describeRestored(restored)}`)
      note(
        `Start the new config servers ("coppice server configsvc") with --restored-from ${cluster}, so that metrics keep their cluster label.`,
      )
      note('Start this replica before the others, which copy the data from it.')
    })
}

/** Throws if the directory already belongs to a dev cluster or a host. */
function refuseSecondCluster(directory: string): void {
  const file = [CLUSTER_FILE, MACHINE_FILE].find((name) => existsSync(join(directory, name)))
  if (file === undefined) return
  throw new ExitError(
    EXIT.conditionNotMet,
    `${directory} already belongs to a cluster (${file}). A restore creates a new cluster: rename this directory, or choose another directory`,
  )
}
