// coppice server: one config server or one replica in this process, as it runs in production.
import { resolve } from 'node:path'
import { advertiseProblem } from '@coppice/protocol'
import type { Logger } from '@coppice/runtime/server'
import type { ConfigServerAddress, ServerOptions } from '@coppice/server'
import { ExitError, removeCrashReason, EXIT, writeCrashReason } from '@coppice/server/internal/base'
import { attachToParent, LEAVE_MS, supervisorOfProcess } from '@coppice/server/internal/process'
import type { Command } from 'commander'
import { settingsFor } from '../../base/context.ts'
import {
  AFFINITY_MODES,
  addressOption,
  affinityOption,
  countOption,
  idOption,
  namedAddress,
  namedAddresses,
  someAddresses,
} from '../../base/options.ts'
import type { AffinityMode } from '../../base/options.ts'
import { print, printJson } from '../../base/output.ts'
import type { Settings } from '../../base/settings.ts'
import { addServerSettings } from '../../settings/flags.ts'
import { configOptionsOf, replicaOptionsOf } from '../../settings/server-options.ts'

interface Running {
  readonly address: string
  leave?(withinMs: number): Promise<void>
  stop(): Promise<void>
  readonly stopped: Promise<{ readonly exitCode: number; readonly reason: string; readonly error?: Error }>
}
interface ServerFlags {
  readonly id: string
  readonly listen: string
  readonly advertise?: string
  readonly peers?: { id: string; address: string }[]
  readonly join?: string[]
  readonly wanted?: number
  readonly restoredFrom?: string
  readonly affinity?: AffinityMode
  readonly ca?: string
  readonly cert?: string
  readonly standby?: boolean
  readonly key?: string
}

export function addServer(program: Command): void {
  const server = program.command('server').description('run one server in this process')
  const common = (command: Command): Command =>
    command
      .requiredOption('--id <id>', 'id of this server, unique in the cluster', idOption)
      .requiredOption('--listen <host:port>', 'the address to listen on', addressOption)
      .option(
        '--advertise <host:port>',
        'the address at which others reach this server (default: that of --listen)',
        addressOption,
      )
      .option('--ca <file>', 'trusted CAs, if you supply your own certificates; needs --cert and --key')
      .option('--cert <file>', 'certificate chain of this server, for the name coppice://CLUSTER/ROLE/ID')
      .option('--key <file>', 'the private key of that certificate')

  addServerSettings(common(server.command('configsvc')), 'config')
    .description('run a config server')
    .option('--peers <id=host:port,…>', 'all config servers of a new cluster, this one included', namedAddresses)
    .option(
      '--join <host:port,…>',
      'config servers of the running cluster that this server will be added to',
      someAddresses,
    )
    .option('--restored-from <cluster>', 'the cluster id that "coppice restore" printed; metrics then keep their label')
    .option('--wanted <n>', 'target number of members of a group', countOption(1), 3)
    .option(
      '--affinity <mode>',
      `${AFFINITY_MODES.join(' or ')}: whether primaries follow their writers`,
      affinityOption,
    )
    .addHelpText(
      'after',
      `
Give every config server of a new cluster the same --peers. A server for a running cluster gets --join instead, and has
no vote until "coppice configsvc add" or "replace" names it. Both options are read only at the first start; afterwards
the list of config servers comes from the data directory. Each server needs its own --data directory. --wanted and
--affinity apply to groups that form while this server is the leader; "coppice affinity" changes the affinity of a
running group.

Example:
  coppice server configsvc --id c1 --listen 10.0.0.1:7101 --peers c1=10.0.0.1:7101,c2=10.0.0.2:7101,c3=10.0.0.3:7101 --data /var/lib/coppice/c1
  coppice server configsvc --id c4 --listen 10.0.0.9:7101 --join 10.0.0.1:7101,10.0.0.2:7101 --data /var/lib/coppice/c4`,
    )
    .action(async (_flags, command: Command) => {
      await serve('config', command, async (settings, flags, logger) => {
        const { serveConfig } = await import('@coppice/server')
        const { peers, join, wanted, affinity } = flags
        const common = commonOptions(settings, flags, logger)
        if ((peers === undefined) === (join === undefined))
          throw new ExitError(
            EXIT.usage,
            'either --peers (for a new cluster) or --join (for a running cluster) is required',
          )
        return serveConfig({
          ...configOptionsOf(settings),
          ...common,
          ...(peers === undefined ? { join: join!.map(configServerOf) } : { peers }),
          wanted,
          affinity,
          restoredFrom: flags.restoredFrom,
        })
      })
    })

  addServerSettings(common(server.command('replica')), 'replica')
    .description('run a replica that hosts the key-value store')
    .option('--standby', 'keep a live copy of the data, and never become a member automatically')
    .addHelpText(
      'after',
      `
--config lists the config servers as HOST:PORT,… or ID=HOST:PORT,…. One that responds is enough; afterwards the replica
keeps the list in its data directory, including replacements. Each replica needs its own --data directory. With --zone
(a data centre or rack), clients in that zone read from this replica.

Example:
  coppice server replica --id r1 --listen 0.0.0.0:7111 --advertise 10.0.0.4:7111 --config 10.0.0.1:7101,10.0.0.2:7101,10.0.0.3:7101 --data /var/lib/coppice/r1`,
    )
    .action(async (_flags, command: Command) => {
      await serve('replica', command, async (settings, flags, logger) => {
        const { serveReplica } = await import('@coppice/server')
        const { createLogger } = await import('@coppice/runtime/server')
        const common = commonOptions(settings, flags, logger)
        const options = await replicaOptionsOf(settings, common)
        if (settings.config === undefined)
          throw new ExitError(
            EXIT.usage,
            '--config is required: give the addresses of the config servers as HOST:PORT,…',
          )
        return serveReplica({
          ...options,
          ...common,
          configServers: settings.config.map(configServerOf),
          standby: flags.standby,
          groupLogger: (group) =>
            createLogger({ id: flags.id, role: 'replica', level: settings.logLevel ?? 'info', group }),
        })
      })
    })
}

/** The options that both kinds of server take. */
function commonOptions(settings: Settings, flags: ServerFlags, logger: Logger): ServerOptions {
  const { id, listen, advertise, ca, cert, key } = flags
  const certificates = ca !== undefined && cert !== undefined && key !== undefined ? { ca, cert, key } : undefined
  if (certificates === undefined && (ca ?? cert ?? key) !== undefined)
    throw new ExitError(EXIT.usage, '--ca, --cert and --key must be given together')
  const { data: dataDir, group } = settings
  return { id, listen, advertise, dataDir, group, logger, certificates }
}

/** Parses HOST:PORT or ID=HOST:PORT. */
function configServerOf(text: string): ConfigServerAddress {
  return text.includes('=') ? namedAddress(text) : { address: addressOption(text) }
}

type Start = (settings: Settings, flags: ServerFlags, logger: Logger) => Promise<Running>

async function serve(role: 'config' | 'replica', command: Command, start: Start): Promise<void> {
  // Nothing that a server writes is for other users.
  process.umask(0o077)
  const settings = settingsFor(command, role === 'replica' ? 'replica' : 'host')
  if (!settings.dataGiven)
    throw new ExitError(EXIT.usage, '--data is required: give a directory that only this server uses')
  try {
    await runServer(role, command, settings, start)
  } catch (error) {
    writeCrashReason(settings.data, error)
    // On a host, `coppice run` explains a fence, because it knows the directories of both servers.
    if (role === 'replica' && supervisorOfProcess().by !== 'run') {
      const { fencedHostOf, refuseFencedHost } = await import('@coppice/server/internal/host')
      await refuseFencedHost(fencedHostOf(resolve(settings.data), undefined), EXIT.error)
    }
    throw error
  }
}

async function runServer(
  role: 'config' | 'replica',
  command: Command,
  settings: Settings,
  start: Start,
): Promise<void> {
  const flags = command.opts<ServerFlags>()
  // Validate the address before the server waits for the config servers.
  const problem = flags.advertise === undefined ? undefined : advertiseProblem(flags.advertise)
  if (problem !== undefined) throw new ExitError(EXIT.usage, `--${problem}`)
  const { createLogger, fenceOf, onShutdownSignals, queueStandardStreams, tuneCollector } =
    await import('@coppice/runtime/server')
  queueStandardStreams()
  tuneCollector()
  const group = role === 'replica' ? { group: settings.group } : {}
  const logger = createLogger({ id: flags.id, role, level: settings.logLevel ?? 'info', ...group })
  const running = await start(settings, flags, logger).catch((error: unknown) => {
    // The message of a RangeError starts with the name of the invalid option.
    if (error instanceof RangeError) throw new ExitError(EXIT.usage, `--${error.message}`)
    throw error
  })
  removeCrashReason(settings.data)
  onShutdownSignals(async (signal) => {
    // SIGTERM means that only this server stops, so the server leaves its group first. With Ctrl-C or the shutdown of a
    // dev cluster, all servers stop and there is no need to leave.
    if (signal === 'SIGTERM') await running.leave?.(LEAVE_MS)
    await running.stop()
  })
  if (settings.output === 'json') printJson({ id: flags.id, address: running.address, pid: process.pid })
  else print(`${flags.id} listens on ${running.address}`)
  attachToParent(() => {
    void running.stop().then(() => process.exit(EXIT.ok))
    // The parent is gone and the port must be freed, so do not wait for a shutdown that hangs.
    setTimeout(() => process.exit(EXIT.error), 5_000).unref()
  })
  const { exitCode, reason, error } = await running.stopped
  // The store of a fenced replica is read next, so it must be closed.
  if (fenceOf(settings.data) !== undefined) await running.stop()
  if (exitCode !== 0) throw error ?? new ExitError(exitCode, reason)
}
