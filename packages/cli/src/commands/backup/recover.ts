// coppice recover: rebuilds a cluster that has lost its quorum, in place, on one surviving host.
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { lostField } from '@coppice/server/internal/backup'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import { readMachine, runHost, withDirectory, type Machine } from '@coppice/server/internal/host'
import type { Recovered, SincePending, Survivor } from '@coppice/server/internal/rebuild'
import { Option, type Command } from 'commander'
import type { RecoveryCa } from '../../backup/recovery-ca.js'
import { describePlan, describeSilence, planAsJson } from '../../backup/recovery-report.js'
import { reportMissing } from '../../backup/report-missing.js'
import { dismissStrandedWrites, exportStrandedWrites } from '../../backup/stranded-commands.js'
import { confirm } from '../../base/confirm.js'
import { settingsFor } from '../../base/context.js'
import { note, print, printJson } from '../../base/output.js'
import type { Settings } from '../../base/settings.js'
import { credentialsIn } from '../../host/own-credentials.js'
import { newJoinLine, urlOf } from '../../security/join-line.js'
import { addServerSettings } from '../../settings/flags.js'
import { hostSettingsOf, type HostSettings } from '../../settings/host-settings.js'

interface RecoverFlags {
  readonly yes?: boolean
  readonly dryRun?: boolean
  readonly allowDataLoss?: boolean
  readonly force?: boolean
  readonly caFrom?: string
  readonly start: boolean
  readonly export?: string
  readonly dismiss?: boolean
}

const RECOVERY_FLAGS = ['dryRun', 'yes', 'allowDataLoss', 'force', 'caFrom']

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
        if (configDir === undefined) return await recoverHost(hostSettings, known, flags)
        if (replicaDir === undefined)
          throw new ExitError(
            EXIT.usage,
            "give either two directories (the config server's, then the replica's), or the host's directory with --data",
          )
        await recoverServers(settings, flags, { configDir: resolve(configDir), replicaDir: resolve(replicaDir) })
      } catch (error) {
        if ((error as { code?: unknown }).code !== 'DIRECTORY_IN_USE') throw error
        throw new ExitError(EXIT.conditionNotMet, `stop the servers of this host first: ${(error as Error).message}`)
      }
    })
  addServerSettings(recoverCommand)
}

async function recoverServers(settings: Settings, flags: RecoverFlags, survivor: Survivor): Promise<void> {
  const result = await recover(settings, flags, survivor, undefined, () => Promise.resolve())
  if (result === undefined) return
  if (settings.output === 'json') return printJson(result)
  print('Start both servers as before. Then start new replicas, and add config servers with "coppice configsvc add".')
}

async function recoverHost(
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
    const { configServer, replica } = before
    const survivor = { ...before, configDir: join(dataDir, configServer.id), replicaDir: join(dataDir, replica.id) }
    let host: Machine = { ...before, configServers: [configServer], settled: true, standby: undefined }
    const { chooseCa, createCa, hasCurrentCa } = await import('../../backup/recovery-ca.js')
    const caOf = (): Promise<RecoveryCa> => chooseCa(settings, survivor, host, flags.caFrom)
    let keepsCa = true
    const result = await recover(settings, flags, survivor, caOf, async ({ createsCa, oldDataDir }) => {
      keepsCa = createsCa === undefined ? await hasCurrentCa(survivor) : !createsCa
      if (!keepsCa) await createCa(survivor, host, oldDataDir)
      host = save(host)
    })
    if (result === undefined) return
    const url = urlOf([configServer.address], credentialsIn(dataDir)!)
    if (!flags.start) {
      if (settings.output === 'json') return printJson({ ...result, url })
      return print('Start this host with "coppice run". Then "coppice invite" prints the line for new hosts.')
    }
    await runHost(dataDir, host, {
      ...runOptions,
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

/** Returns the result for `-o json`, or undefined if nothing was changed. */
async function recover(
  settings: Settings,
  flags: RecoverFlags,
  survivor: Survivor,
  caOf: (() => Promise<RecoveryCa>) | undefined,
  beforeStart: (recovered: Recovered) => Promise<void>,
): Promise<object | undefined> {
  const rebuild = await import('@coppice/server/internal/rebuild')
  let summary = {}
  if (rebuild.hasPendingRecovery(survivor)) {
    const since = await rebuild.surveySincePending(survivor)
    if (flags.force !== true) refuseOutdated(since)
    note('An earlier recovery was confirmed and then interrupted. This command completes it.')
    if (since.silent.length > 0) note(describeSilence(since.silent))
    if (flags.dryRun === true) return void reportMissing(rebuild.lostInPending(survivor))
    if (flags.yes !== true && process.stdin.isTTY === true && !(await confirm('Complete the recovery?')))
      throw new ExitError(EXIT.conditionNotMet, 'nothing was changed')
  } else {
    const { loadMergeables } = await import('@coppice/server/internal/machines')
    const mergeables = settings.mergeables === undefined ? undefined : await loadMergeables(settings.mergeables)
    const plan = await rebuild.planRecovery(survivor, mergeables, flags.dryRun === true ? tmpdir() : undefined)
    const ca = await caOf?.()
    summary = planAsJson(plan, ca?.source)
    if (plan.quorum !== undefined && flags.force !== true)
      throw new ExitError(
        EXIT.conditionNotMet,
        `the cluster can still form a quorum, because the config servers at ${plan.quorum.join(', ')} answer. ` +
          `${plan.fenced ? 'Run "coppice doctor" on one of those hosts' : 'Start this host again and run "coppice doctor"'}. To replace that cluster anyway, add --force`,
      )
    if (flags.dryRun === true) {
      if (plan.lost.length > 0) process.exitCode = EXIT.incomplete
      return void (settings.output === 'json' ? printJson(summary) : print(describePlan(plan, ca?.source)))
    }
    if (plan.distrusting.length > 0 && flags.force !== true)
      throw new ExitError(
        EXIT.conditionNotMet,
        `the newer cluster at ${plan.distrusting.join(', ')} does not accept this host's certificate, so a recovery here cannot fence it, and both would serve. ` +
          'Stop all hosts of that cluster first, and keep their data directories',
      )
    note(describePlan(plan, ca?.source))
    if ((!plan.lossless || plan.lost.length > 0) && flags.allowDataLoss !== true)
      throw new ExitError(EXIT.conditionNotMet, 'nothing was changed: add --allow-data-loss to recover from this host')
    if (flags.yes !== true && process.stdin.isTTY !== true)
      throw new ExitError(EXIT.usage, 'nothing was changed: add --yes to confirm')
    if (flags.yes !== true && !(await confirm('Recover the cluster from this host?')))
      throw new ExitError(EXIT.conditionNotMet, 'nothing was changed')
    // The CA comes first, so that an interrupted recovery can be completed without the backup.
    ca?.store?.()
    await rebuild.prepareRecovery(plan, {
      mergeables,
      holdVersion: settings.holdVersion,
      createsCa: ca?.source === 'new',
    })
  }
  const lost = rebuild.lostInPending(survivor)
  const { clusterId, oldDataDir } = await rebuild.finishRecovery(survivor, beforeStart)
  const oldData = [survivor.configDir, survivor.replicaDir].map((dir) => join(dir, oldDataDir))
  note(
    `Recovered as cluster ${clusterId}. The old stores are in ${oldData.join(' and ')}; keep them until you have checked the cluster.`,
  )
  reportMissing(lost)
  return { ...summary, ...lostField(lost), clusterId, oldData }
}

/** The confirmation of an interrupted recovery does not cover a cluster that has served since. */
function refuseOutdated({ quorum, rebuilt }: SincePending): void {
  if (rebuilt.length > 0)
    throw new ExitError(
      EXIT.conditionNotMet,
      `an earlier recovery was interrupted, and the cluster has since been recovered or restored on another host: it runs at ${rebuilt.join(', ')}. ` +
        'Save the writes that only this host has with "coppice recover --export stranded-writes" and the same --data, rename the data directory, and join that cluster as a new host. ' +
        'With --force, the recovery is completed anyway, and one of the two clusters fences the other',
    )
  if (quorum.length > 0)
    throw new ExitError(
      EXIT.conditionNotMet,
      `an earlier recovery was interrupted, and the cluster has continued without this host: the config servers at ${quorum.join(', ')} answer. ` +
        'Rename the data directory, and join that cluster as a new host. To complete the recovery and replace that cluster anyway, add --force',
    )
}
