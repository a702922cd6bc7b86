// Assembles a production replica: the key-value store with the etcd API or a user-defined state machine,
// additional groups, certificates and scheduled backups.
import { dirname, join } from 'node:path'
import { DEFAULT_GROUP, type Release } from '@coppice/protocol'
import type { RunningReplica, StartReplicaOptions } from '@coppice/replica/server'
import type { Transport } from '@coppice/runtime'
import { createLogger, type Logger } from '@coppice/runtime/server'
import type { Mergeable } from '@coppice/vkv/core'
import { makeDataDir } from '@coppice/runtime/internal/helpers'
import { OwnBackups, type BackupOptions } from '../backup/schedule/own-backups.ts'
import { ExitError, EXIT } from '../base/exit.ts'
import { readMachine } from '../host/machine-file.ts'
import { ARCHIVES_DIR, findArchive } from '../machines/archive.ts'
import { groupMaker } from '../machines/make-group.ts'
import { workRoutes } from '../machines/work-route.ts'
import { supervisorOfProcess } from '../process/parent.ts'
import { ServerSecurity } from '../security/server-security.ts'
import { findConfigServers, type ConfigServerAddress } from './find-config-servers.ts'
import { addressesOf, credentialsOf, type ServerOptions } from './options.ts'
import { Placement } from './placement.ts'

/** The options of `serveReplica`. */
export interface ServeReplicaOptions extends ServerOptions {
  /** The cluster's config servers. One that answers is enough; the data directory remembers the others. */
  readonly configServers: readonly ConfigServerAddress[]
  /** The data centre or rack of this replica. Clients in the same zone read from it. */
  readonly zone?: string | undefined
  /** Whether the replica follows the log of its groups, and never becomes a member by itself. Default: false. */
  readonly standby?: boolean | undefined
  /** The largest possible error of this host's clock, in milliseconds. `db.time()` requires it. */
  readonly clockErrorMs?: number | undefined
  /** The size of the previous values of keys to keep, in bytes; 0 disables the history. Default: 512 MiB. */
  readonly historyBytes?: number | undefined
  /** The memory for recently read large values of the key-value store, in bytes for each group. Default: 64 MiB. */
  readonly valueCacheBytes?: number | undefined
  /** Keeps a downgrade to this release possible, by refusing operations that need a newer data format. */
  readonly holdVersion?: Release | undefined
  /** The etcd release that the etcd API reports. Default: 3.7.0. */
  readonly etcdVersion?: string | undefined
  /**
   * The CAs, as PEM text, whose client certificates identify users of the etcd API by their Common Name. The
   * whole cluster trusts a CA until no replica is started with it.
   */
  readonly etcdClientCa?: string | undefined
  /** Whether a user's password counts only together with a client certificate, in the whole cluster. */
  readonly etcdClientCertAuth?: boolean | undefined
  /** Whether `/metrics` also has the metrics that etcd's standard alerts use. Default: false. */
  readonly etcdMetrics?: boolean | undefined
  /** User-defined types and rules for mergeable values. */
  readonly mergeables?: readonly Mergeable[] | undefined
  /** The path of a module whose state machine replaces the key-value store in the first group. */
  readonly machine?: string | undefined
  /** The directory from which the state machines of additional groups are loaded. */
  readonly machines?: string | undefined
  /** The ids of changes to the code of a state machine that are accepted without a new version. */
  readonly acceptedChanges?: readonly string[] | undefined
  /** Whether the replica starts hosting the additional groups that the other replicas host. Default: true. */
  readonly adoptGroups?: boolean | undefined
  /** Scheduled backups. Default: none. */
  readonly backups?: BackupOptions | undefined
  /** Creates the logger of an additional group. Default: JSON lines on stderr, at the level `info`. */
  readonly groupLogger?: ((group: string) => Logger) | undefined
}

/** Starts a replica in this process. Resolves when the replica is listening. */
export async function serveReplica(options: ServeReplicaOptions): Promise<RunningReplica> {
  const { id, dataDir, zone, clockErrorMs, machines, group = DEFAULT_GROUP } = options
  const { listen, advertise } = addressesOf(options)
  const archives = join(dataDir, ARCHIVES_DIR)
  const machine = options.machine ?? findArchive(group, [machines, archives])
  // A scheduled backup authenticates with the certificate in the data directory, so it cannot use external
  // certificates.
  if (options.backups !== undefined && options.certificates !== undefined)
    throw new ExitError(
      EXIT.usage,
      '--backup-to cannot be combined with --cert: run "coppice backup DIR --every 1h" with a token that has the scope admin',
    )
  makeDataDir(dataDir)
  const backups = options.backups && (await OwnBackups.open({ id, dataDir, group }, options.backups))
  const loggerOf = options.groupLogger ?? ((of) => createLogger({ id, role: 'replica', level: 'info', group: of }))
  const logger = options.logger ?? loggerOf(group)
  // Import lazily, so that a process that runs only a config server does not load the replica's code.
  const { startReplica } = await import('@coppice/replica/server')
  const { attachMonitor } = await import('@coppice/monitoring')
  const { storeParts } = await import('./store.ts')
  const store = (): ReturnType<typeof storeParts> => storeParts(options)
  const placement = new Placement(dataDir, options.configServers)
  const configServers = await findConfigServers(
    options.configServers,
    group,
    dataDir,
    credentialsOf(options),
    placement.hasNewList,
  )
  const security = await ServerSecurity.open({ ...options, configServers, logger })
  const loading = { inDevelopment: supervisorOfProcess().by === 'dev', acceptedChanges: options.acceptedChanges }
  const warn = (message: string): void => logger.warn(message)
  const own =
    machine === undefined
      ? undefined
      : await (
          await import('../machines/own-machine.ts')
        ).loadMachine(machine, dataDir, { ...loading, isolated: true, warn })
  const optional = {
    ...(advertise === undefined ? {} : { advertise }),
    ...(zone === undefined ? {} : { zone }),
    ...(clockErrorMs === undefined ? {} : { clockErrorMs }),
  }
  const parts = own === undefined ? store() : { machine: own, routes: workRoutes }
  let clusterAtStart = ''
  const optionsWith = (transport: Transport | undefined): StartReplicaOptions => ({
    ...parts,
    dataDir,
    id,
    group,
    listen,
    configServers,
    logger,
    transport,
    supervisor: {
      ...supervisorOfProcess(),
      configServer: supervisorOfProcess().by === 'run' ? readMachine(dirname(dataDir))?.configServer.id : undefined,
      backupAtMs: () => backups?.status.lastSuccessAtMs,
      backups: () => backups?.status,
    },
    holdVersion: options.holdVersion,
    hasBallast: !loading.inDevelopment,
    nonVoting: options.standby,
    valueCacheBytes: options.valueCacheBytes,
    adoptGroups: options.adoptGroups ?? true,
    createGroup: groupMaker({ id, machines, archives, ...loading, store, loggerOf }),
    storage: (opened) => {
      clusterAtStart = opened.meta.clusterId
      placement.onOpened(opened.meta.configServers ?? [], configServers)
      return opened
    },
    ...optional,
  })
  const replica = await security.through((transport) => startReplica(optionsWith(transport), attachMonitor))
  const { address, advertised = address, stopped } = replica
  void backups?.run({ address: advertised, stopped }, clusterAtStart, replica.configServers!, placement)
  return replica
}
