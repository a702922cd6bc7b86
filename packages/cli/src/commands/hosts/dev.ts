// coppice dev: runs a whole cluster on this host as separate processes, in the foreground until Ctrl-C.
import { rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { EpochSummary } from '@coppice/protocol'
import type { GroupView } from '@coppice/clerk'
import { registerDir } from '@coppice/configsvc/server'
import { queueStandardStreams } from '@coppice/runtime/server'
import { ExitError, EXIT, deadlineIn, poll } from '@coppice/server/internal/base'
import { lockHostDirectory, CLUSTER_FILE, readClusterFile, type ClusterFile } from '@coppice/server/internal/host'
import { Ending, isRunning } from '@coppice/server/internal/process'
import type { Command } from 'commander'
import { shellOption } from '../../base/command-line.ts'
import { settingsFor } from '../../base/context.ts'
import { countOption, delayOption, zonesOption, KEEP_EXPIRED } from '../../base/options.ts'
import { note, paint, print, printJson } from '../../base/output.ts'
import type { Settings } from '../../base/settings.ts'
import { HELD_DIR } from '../../dev/breaking.ts'
import { startDemo } from '../../dev/demo.ts'
import { layoutConflict, newLayout, refuseTakenPorts } from '../../dev/layout.ts'
import type { LayoutOptions } from '../../dev/layout.ts'
import { watchEpochs } from '../../dev/epochs.ts'
import { followMachineOutput } from '../../dev/machine-output.ts'
import { Supervisor } from '../../dev/supervisor.ts'
import { allGroups } from '../../groups/ask-groups.ts'
import { addServerSettings, settingFlagsOf } from '../../settings/flags.ts'

const LEFTOVER_WAIT_MS = 10_000
const DEFAULTS = { configServers: 3, replicas: 3, spares: 1, port: 7100 }
/**
 * The clock error bound of a dev cluster's servers. It can be small, because the servers share this host's clock with
 * all their clients, and read that clock ten times a second.
 */
const ONE_CLOCK_ERROR = '10ms'

interface DevFlags {
  readonly configServers?: number
  readonly replicas?: number
  readonly spares?: number
  readonly port?: number
  readonly zones?: readonly string[]
  readonly restartAfter: number
  readonly demo?: boolean
  readonly restore?: string
  readonly keepExpired?: boolean
}

export function addDev(program: Command): void {
  const devCommand = program
    .command('dev')
    .description('run a whole cluster on this host, as separate processes, until Ctrl-C')
    .option('--config-servers <n>', `config servers: 1, 3 or 5 (default ${DEFAULTS.configServers})`, countOption(1))
    .option('--replicas <n>', `members of the group (default ${DEFAULTS.replicas})`, countOption(1))
    .option('--spares <n>', `spare replicas (default ${DEFAULTS.spares})`, countOption(0))
    .option(
      '--port <n>',
      `config servers listen from port + 1, replicas from port + 11; 0: free ports (default ${DEFAULTS.port})`,
      countOption(0),
    )
    .option('--zones <name,…>', 'zones, assigned to the replicas round-robin', zonesOption)
    .option('--restart-after <duration>', 'delay before a process that died is restarted', delayOption, 2_000)
    .option('--demo', 'also run a bank, whose clients move money between accounts (only in a clone)')
    .option('--restore <file>', 'start a new cluster from a backup file; - reads stdin')
    .option(...KEEP_EXPIRED)
    .option('--identity <file>', 'the private key of an encrypted backup file')
    .option('--cluster <id>', 'the history to take from a directory of backups that holds several')
    .addHelpText(
      'after',
      `
Starting again with the same --data resumes the same cluster on the same ports. Logs are in DATA/logs. "coppice group
create" adds groups; their state machine modules are loaded from the directory in which this command was started, or
from --machines.

Examples:
  coppice dev
  coppice dev --data /tmp/try --port 7200 --spares 0
  coppice dev --zones east,west,north
  coppice dev --machine seats.ts`,
    )
    .action(async (_flags, command: Command) => {
      await runDev(command)
    })
  addServerSettings(devCommand)
}

async function runDev(command: Command): Promise<void> {
  const settings = settingsFor(command, 'host')
  const flags = command.opts<DevFlags>()
  const dataDir = resolve(settings.data)
  const serverFlags = {
    ...(settings.clockError === undefined ? { clockError: ONE_CLOCK_ERROR } : {}),
    ...settingFlagsOf(command),
    machine: settings.machine && resolve(settings.machine),
    machines: resolve(settings.machines ?? '.'),
  }
  const lock = await lockHostDirectory(dataDir, 'coppice dev', [CLUSTER_FILE, 'logs'])
  if (flags.restore !== undefined && readClusterFile(dataDir) !== undefined)
    throw new ExitError(
      EXIT.conditionNotMet,
      `${dataDir} already holds a cluster, and a restore creates a new cluster: choose another directory with --data`,
    )
  const layout = await layoutFor(dataDir, flags, settings.group)
  if (flags.restore !== undefined) {
    const { id } = layout.replicas[0]!
    const target = { id, directory: join(dataDir, id), group: layout.group, keepExpired: flags.keepExpired }
    const { describeRestored, restoreInto } = await import('@coppice/server/internal/backup/operations')
    note(describeRestored(await restoreInto(settings, flags.restore, target)))
  }
  rmSync(join(dataDir, HELD_DIR), { recursive: true, force: true })
  const supervisor = new Supervisor(dataDir, layout, flags.restartAfter, serverFlags)
  queueStandardStreams()
  followMachineOutput(join(dataDir, 'logs', 'machines.jsonl'))
  const ending = new Ending()
  const watcher = new AbortController()
  let demo: ReturnType<typeof startDemo>
  ending.onStop = async () => {
    note('stopping …')
    watcher.abort()
    await demo?.stop()
    await supervisor.stop()
    lock.release()
    note('all processes have stopped')
  }
  const addresses = layout.configServers.map(({ address }) => address)
  note(
    `starting ${layout.configServers.length} config servers and ${layout.replicas.length} replicas, data in ${dataDir}`,
  )
  try {
    await supervisor.start()
  } catch (error) {
    await ending.stop()
    throw new ExitError(EXIT.error, (error as Error).message)
  }
  if (!ending.begun) {
    const registers = layout.configServers.map(({ id }) => join(registerDir(join(dataDir, id)), 'data.mdb'))
    void watchEpochs(addresses, registers, settings.group, watcher.signal, (first, view) => {
      announce(settings, layout, dataDir, first)
      // The list of groups is informational, so a failure to fetch it is ignored.
      void noteGroups({ ...settings, config: addresses }, view).catch(() => undefined)
      if (flags.demo === true) demo = startDemo(addresses)
    })
  }
  await ending.done
}

async function layoutFor(dataDir: string, flags: DevFlags, group: string): Promise<ClusterFile> {
  const existing = readClusterFile(dataDir)
  if (existing === undefined) {
    const layout = await newLayout({ ...DEFAULTS, ...definedOf(flags), group })
    await refuseTakenPorts(layout)
    return layout
  }
  const conflict = layoutConflict(existing, definedOf(flags))
  if (conflict !== undefined)
    throw new ExitError(
      EXIT.usage,
      `the options conflict with the existing cluster in ${dataDir}: ${conflict}; choose another directory with --data`,
    )
  // The children of a killed `coppice dev` exit automatically. Wait for that, so that their ports are free.
  await poll(() => [...existing.configServers, ...existing.replicas].some(isRunning), {
    until: (runs) => !runs,
    everyMs: 100,
    deadline: deadlineIn(LEFTOVER_WAIT_MS),
  })
  return existing
}

function definedOf({ configServers, replicas, spares, port, zones }: DevFlags): Partial<LayoutOptions> {
  return Object.fromEntries(
    Object.entries({ configServers, replicas, spares, port, zones }).filter(([, value]) => value !== undefined),
  )
}

/**
 * Prints the groups that were created in earlier runs. Makes a single request, because retries would keep the process
 * alive after its servers have stopped.
 */
async function noteGroups(settings: Settings, view: GroupView): Promise<void> {
  const groups = await allGroups(settings, view)
  if (groups.size > 1) note(`groups: ${[...groups.keys()].join(', ')}`)
}

function announce(
  { output, data, dataGiven, machine }: Settings,
  layout: ClusterFile,
  dataDir: string,
  first: EpochSummary | undefined,
): void {
  const config = layout.configServers.map(({ address }) => address)
  const page = `http://${config[0]}/`
  if (output === 'json') {
    const url = `coppice://${config.join(',')}`
    printJson({ ready: true, config, url, page, data: dataDir, epoch: first?.epoch ?? null })
    return
  }
  const flag = dataGiven ? ` ${shellOption('--data', data)}` : ''
  if (first !== undefined)
    note(`epoch ${first.epoch}: primary ${first.members[0]}, members ${first.members.join(', ')}`)
  print(paint('green', `ready: coppice://${config.join(',')}`))
  print(`look:  ${page}`)
  // The `kv` commands do not apply to a custom state machine.
  if (machine !== undefined) return
  print(`try:   npx coppice${flag} kv put hello world && npx coppice${flag} kv get hello && npx coppice${flag} status`)
}
