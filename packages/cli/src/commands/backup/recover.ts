// coppice recover: rebuilds a cluster that has lost its quorum, in place, on one surviving host.
import { resolve } from 'node:path'
import { printedCommand, ExitError, EXIT } from '@coppice/server/internal/base'
import { readMachine, runHost, withDirectory, type Machine } from '@coppice/server/internal/host'
import type { Survivor, Recovery, RecoveryFlags } from '@coppice/server/internal/backup/operations'
import { credentialsIn, newJoinLine, urlOf } from '@coppice/server/internal/security'
import { Option, type Command } from 'commander'
import { dismissStrandedWrites, exportStrandedWrites } from './stranded.ts'
import { settingsFor } from '../../base/context.ts'
import { KEEP_EXPIRED } from '../../base/options.ts'
import { note, print, printJson } from '../../base/output.ts'
import type { Settings } from '../../base/settings.ts'
import { addServerSettings } from '../../settings/flags.ts'
import { hostSettingsOf, type HostSettings } from '../../settings/host-settings.ts'
import { keepingHold, keptHold } from '../../settings/kept-hold.ts'

interface RecoverFlags extends RecoveryFlags {
  readonly start: boolean
  readonly export?: string
  readonly dismiss?: boolean
}

const RECOVERY_FLAGS = ['dryRun', 'yes', 'allowDataLoss', 'force', 'caFrom', 'keepExpired']

export function addRecover(program: Command): void {
  const recoverCommand = program
    .command('recover')
    .description('rebuild the cluster on this host after most hosts were lost')
    .argument('[config-dir]', 'for servers that were started one by one: the data directory of a config server')
    .argument('[replica-dir]', 'the data directory of a replica')
    .option('--dry-run', 'print the plan and change nothing')
    .option('--yes', 'do not ask for confirmation')
    .option('--allow-data-loss', 'go ahead although this host is known to lack acknowledged writes or values')
    .option('--force', 'go ahead although enough config servers answer to form a quorum')
    .option('--ca-from <file>', 'on a host without a vote: take the key of the CA from this backup file or location')
    .option('--identity <file>', 'the private key of an encrypted backup file')
    .option(...KEEP_EXPIRED)
    .option('--no-start', 'do not run the servers afterwards')
    .addOption(
      new Option('--export <dir>', 'on a fenced host: only save the writes that the new cluster lacks').conflicts(
        RECOVERY_FLAGS,
      ),
    )
    .addOption(
      new Option('--dismiss', 'on a host of the new cluster: only end the alert about such writes').conflicts([
        ...RECOVERY_FLAGS,
        'export',
      ]),
    )
    .addHelpText(
      'after',
      `
Stop the servers of this host first, and run the command on one host only. It prints what it will keep and what may be lost, and asks.
Then it runs the servers, as "coppice init" does, and prints the line with which new hosts join. All groups and tokens are kept.
So is the CA, if this host had a vote, or with --ca-from.
Versions and fencing tokens keep growing. The lost hosts are fenced off if they return.
Hosts that cannot be reached from here may be alive, so check them first. On a fenced host, the command replaces the newer cluster.

Examples:
  coppice recover --data /var/lib/coppice --dry-run
  coppice recover --data /var/lib/coppice
  coppice recover /var/lib/coppice/c1 /var/lib/coppice/r1`,
    )
    .action(async (configDir: string | undefined, replicaDir: string | undefined, flags: RecoverFlags, command) => {
      const given = settingsFor(command as Command, 'host')
      const known = configDir === undefined ? readMachine(given.data) : undefined
      const hostSettings = await hostSettingsOf(command as Command, given, known)
      const { settings } = hostSettings
      try {
        if (configDir !== undefined && (flags.export !== undefined || flags.dismiss === true))
          throw new ExitError(
            EXIT.usage,
            'with --export and --dismiss, give the directory of the host or the replica with --data',
          )
        if (configDir !== undefined && flags.caFrom !== undefined)
          throw new ExitError(EXIT.usage, "with --ca-from, give the host's directory with --data")
        if (flags.export !== undefined) return await exportStrandedWrites(settings, flags.export)
        if (flags.dismiss === true) return await dismissStrandedWrites(settings)
        if (configDir === undefined) return await ofHost(hostSettings, known, flags)
        if (replicaDir === undefined)
          throw new ExitError(
            EXIT.usage,
            "give either two directories (the config server's, then the replica's), or the host's directory with --data",
          )
        await ofServers(settings, flags, { configDir: resolve(configDir), replicaDir: resolve(replicaDir) })
      } catch (error) {
        if ((error as { code?: unknown }).code !== 'DIRECTORY_IN_USE') throw error
        throw new ExitError(EXIT.conditionNotMet, `stop the servers of this host first: ${(error as Error).message}`)
      }
    })
  addServerSettings(recoverCommand)
}

function recoveryOf(settings: Settings, flags: RecoverFlags): Recovery {
  return { settings, flags, showPlan: (json, text) => (settings.output === 'json' ? printJson(json) : print(text)) }
}

async function ofServers(settings: Settings, flags: RecoverFlags, survivor: Survivor): Promise<void> {
  const { recoverServers } = await import('@coppice/server/internal/backup/operations')
  const result = await recoverServers(recoveryOf(settings, flags), survivor)
  if (result === undefined) return
  if (settings.output === 'json') return printJson(result)
  print('Start both servers as before. Then start new replicas, and add config servers with "coppice configsvc add".')
}

async function ofHost(
  { settings, runOptions, save }: HostSettings,
  before: Machine | undefined,
  flags: RecoverFlags,
): Promise<void> {
  const dataDir = resolve(settings.data)
  if (before === undefined)
    throw new ExitError(
      EXIT.notFound,
      `${dataDir} is not the data directory of a host. Give the host's directory with --data, or give the directories of a config server and a replica`,
    )
  const work = async (): Promise<void> => {
    const { recoverHost } = await import('@coppice/server/internal/backup/operations')
    const recovered = await recoverHost(recoveryOf(settings, flags), dataDir, before, save)
    if (recovered === undefined) return
    const { result, host, keepsCa, formats } = recovered
    const hold = keptHold(settings, formats)
    const url = urlOf([before.configServer.address], credentialsIn(dataDir)!)
    if (!flags.start) {
      if (settings.output === 'json') return printJson({ ...result, url })
      const run = printedCommand(hold === undefined ? 'run' : `run --hold-version ${hold}`)
      return print(`Start this host with "${run}". Then "${printedCommand('invite')}" prints the line for new hosts.`)
    }
    await runHost(dataDir, host, {
      ...keepingHold(runOptions, hold),
      isNew: true,
      whenReady: async (admin) => {
        const line = await newJoinLine(admin, url)
        if (settings.output === 'json') return printJson({ ...result, url, join: line })
        note('The cluster serves again, with one copy of the data. On each new host run "coppice join" with this line:')
        print(line)
        if (!keepsCa) print(`COPPICE_URL='${url}'`)
      },
    })
  }
  if (flags.dryRun !== true) return withDirectory(dataDir, 'coppice recover', work)
  const lock = await (await import('@coppice/runtime/internal/files')).lockForReading(dataDir)
  await work().finally(() => lock.release())
}
