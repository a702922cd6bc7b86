// coppice reset-cluster-id: data that was brought back from a backup becomes a cluster of its own. Indexes, epochs and ids of clients that
// were used after the backup will be used again, so nobody who knew the newer data may take the two for one.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { StoredCluster } from '@coppice/runtime/server'
import { CliError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor } from '../../base/context.js'
import { idOption } from '../../base/options.js'
import { print, printJson } from '../../base/output.js'
import { readClusterFile } from '../../dev/cluster-file.js'

export function addRestored(program: Command): void {
  define(program.command('reset-cluster-id'))
  // The deprecated name of the command.
  define(program.command('restored', { hidden: true }))
}

function define(subcommand: Command): void {
  subcommand
    .description('give restored copies of all data directories a new cluster id, before their servers start')
    .argument('<directory...>', 'of config servers and replicas, or that of a dev cluster for all in it')
    .requiredOption('--as <name>', 'of the new cluster, the same for all its directories; never used before', idOption)
    .addHelpText(
      'after',
      `
What was written after the backup is gone. Clients that knew it are refused (WRONG_CLUSTER) and must be started again; so are servers
with newer data. The command can be repeated. Its former name, "restored", is deprecated.

Examples:
  coppice reset-cluster-id --as after-the-fire /var/lib/coppice/c1 /var/lib/coppice/r1
  coppice reset-cluster-id --as monday ./coppice-data`,
    )
    .action(async (given: string[], { as }: { as: string }, command: Command) => {
      const settings = settingsFor(command)
      const directories = given.flatMap(serversIn)
      await renameAll(directories, as)
      if (settings.output === 'json') printJson({ clusterId: as, directories })
      else print(`${directories.join(', ')}: cluster ${as}`)
    })
}

/** Data directories of the servers of a dev cluster, or the directory itself. */
function serversIn(directory: string): string[] {
  const dev = readClusterFile(directory)
  if (dev === undefined) return [directory]
  const all = [...dev.configServers, ...dev.replicas].map(({ id }) => join(directory, id))
  // A replica that never ran has none.
  return all.filter((each) => existsSync(each))
}

/** Nothing is changed unless all can be. */
async function renameAll(directories: readonly string[], to: string): Promise<void> {
  const stores: StoredCluster[] = []
  try {
    for (const directory of directories) stores.push(await openStore(directory))
    // Some may have been renamed before, by a command that was interrupted.
    const old = new Set(stores.map(({ clusterId }) => clusterId).filter((id) => id !== '' && id !== to))
    if (old.size > 1)
      throw new CliError(EXIT.conditionNotMet, `these are directories of several clusters: ${[...old].join(', ')}`)
    // A store that knows no cluster yet is told by its config servers.
    for (const store of stores) if (store.clusterId !== '') await store.rename(to)
  } finally {
    for (const store of stores) await store.close()
  }
}

async function openStore(directory: string): Promise<StoredCluster> {
  const [{ openRegisterCluster }, { openReplicaCluster }] = await Promise.all([
    import('@coppice/configsvc/server'),
    import('@coppice/replica/server'),
  ])
  const store = (await openRegisterCluster(directory)) ?? (await openReplicaCluster(directory))
  if (store !== undefined) return store
  throw new CliError(EXIT.notFound, `${directory} holds no data of a config server or a replica`)
}
