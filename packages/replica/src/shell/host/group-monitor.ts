// A monitor's view of a replica: the figures for health checks and metrics, backups, and its state machine's routes.
import { Durations, listedScopesOf } from '@coppice/protocol'
import { clusterRoleOf, unattendedJobs, type OwnStats, type ReplicaVitals } from '@coppice/protocol/internal/helpers'
import {
  wsTransport,
  routesOf,
  type CallerCredentials,
  type ServerMonitor,
  type AttachMonitor,
} from '@coppice/runtime/server'
import { MAX_FUTURE_ENTRIES } from '../../core/storage/rollback.ts'
import { refusalOfAll } from '../backup/authorization.ts'
import { backupOf } from '../backup/backup-of.ts'
import { readMachineCode } from '../backup/machine-code.ts'
import type { GroupAccess, HostReplicaOptions } from '../options.ts'
import { rightsAt, tokenAt, type CallersAccess } from './callers-access.ts'
import { journalFilesOf } from './core-inputs.ts'
import type { CoreRunner } from './core-runner.ts'
import { isCutOffBy } from './cut-off.ts'
import type { GroupProcess } from './group-process.ts'
import type { internalDials } from './internal-dials.ts'
import { readAs } from './read-as.ts'
import { whyNotReady } from './readiness.ts'

/** The replica as its routes see it. The process and the runner need the monitor, and so are built after it. */
export interface ObservedReplica {
  readonly access: CallersAccess
  readonly dials: ReturnType<typeof internalDials>
  readonly configServers: () => string[]
  readonly process: () => GroupProcess
  readonly runner: () => CoreRunner | undefined
  readonly boundAddress: () => string
  readonly hasEnded: () => boolean
  readonly warn: (message: string) => void
}

export function monitorOf(options: HostReplicaOptions, replica: ObservedReplica, attach: AttachMonitor): ServerMonitor {
  const { id, group, store, supervisor, routes, transport = wsTransport } = options
  const { access, process, runner } = replica
  const wire = () => process().wire
  const core = () => runner()?.core
  const refusalOf = (who: CallerCredentials) => refusalOfAll(who, wire())
  const running = {
    endNow: () => (replica.hasEnded() ? undefined : core()?.end),
    headerFields: () => ({ clientTrust: transport.clientTrust?.current, timeline: runner()?.timeline?.spans }),
    requestSnapshot: (index: number) => runner()?.driver.input({ kind: 'snapshotWanted', index }),
    warn: replica.warn,
    isInMemory: journalFilesOf(options) === undefined,
  }
  const shared = {
    authMode: () => wire().authMode,
    configServers: replica.configServers,
    whyNotReady: () => whyNotReady(wire(), id, group),
    backup: async (who: CallerCredentials, wanted?: Parameters<typeof backupOf>[2]) =>
      (await refusalOf(who)) ?? process().backupPace.paced(await backupOf(store, running, wanted)),
  }
  const groupAccess = (): GroupAccess =>
    access.within(options, {
      ...shared,
      ...replica.dials,
      epoch: () => core()?.activeEpoch ?? store.meta.epoch,
      isUndone: (entriesAhead) => store.meta.isRolledBack === true && entriesAhead > MAX_FUTURE_ENTRIES,
      isStandby: () => store.meta.standby !== undefined,
      stats: () => core()?.stats,
      entryAge: (index) => monitor.entryAge(index),
      configuration: () => monitor.configuration(),
      audit: (...entry) => monitor.recordCall(...entry),
      isCutOff: () => isCutOffBy(wire().links),
      isMemberInContact: () => core()?.isMemberInContact === true,
      visit: (who, onAnswer) => wire().visit(who, onAnswer),
      rightsOf: (who) => rightsAt(core(), who, wire().authMode),
    })
  const monitor: ServerMonitor = attach({
    ...shared,
    role: 'replica',
    id,
    group,
    supervisor,
    dataDir: options.dataDir,
    tokens: {
      all: () => core()?.tokens ?? [],
      nameOf: (fingerprint) => core()?.tokenWith(fingerprint)?.id,
      refusalOf,
      isUnconfined: (who) => {
        const token = tokenAt(core(), who, wire().authMode)
        const rights = token === undefined ? rightsAt(core(), who, wire().authMode) : listedScopesOf(token)
        return rights !== undefined && rights.scopes.length > 0 && rights.prefixes.length === 0
      },
      clusterRoleOf: (who) => {
        const token = tokenAt(core(), who, wire().authMode)
        return token && clusterRoleOf(group, token)
      },
    },
    clusterId: () => store.meta.clusterId,
    authMode: shared.authMode,
    figures: () => statsOf(replica),
    foreignMetrics: () => access.metrics(),
    certificate: () => wire().certificate,
    links: () => wire().links,
    boundAddress: replica.boundAddress,
    stranded: () => process().stranded,
    guard: () => process().guard,
    replica: () => vitalsOf(options, replica),
    ask: (who, question) => wire().ask(who, question),
    connect: transport.connect,
    routes: new Map([
      ...routesOf({ '/backup/code': () => (options.dataDir === undefined ? {} : readMachineCode(options.dataDir)) }),
      ...(routes?.((who, query) => readAs(wire(), who, query), groupAccess()) ?? []),
    ]),
  })
  return monitor
}

function statsOf({ access, runner }: ObservedReplica): OwnStats {
  const { core, driver } = runner() ?? {}
  const loopDelays = driver?.node?.loopDelays.counted ?? new Durations().counted
  const own = core?.stats
  const clientCertificates = access.certificates.inUse()
  return {
    loopDelays,
    ...(clientCertificates.length > 0 && { clientCertificates }),
    // A copy of the stats would count the jobs of all queues, also for a health check.
    ...(own && { replica: Object.assign(own, { watchers: own.watchers + access.watchers }) }),
  }
}

function vitalsOf({ holdVersion }: HostReplicaOptions, { access, process, runner }: ObservedReplica): ReplicaVitals {
  const core = runner()?.core
  const counted = core?.counted ?? { watches: { count: 0, mostOfOne: 0 }, writes: [] }
  const { diskMs } = process().machine
  const formats = { format: core?.format, holdVersion }
  const { limits, queues } = core?.stats ?? {}
  const troubledQueues = queues
    ?.map((queue) => ({
      name: queue.name,
      dead: queue.dead,
      unattended: unattendedJobs(queue),
      oldestReadyMs: queue.oldestReadyMs,
    }))
    .filter(({ dead, unattended }) => dead + unattended > 0)
  const ofCallers = { limits, troubledQueues, refusedRenewal: access.refusedRenewal }
  return { ...counted, ...ofCallers, ...formats, ...(diskMs === undefined ? {} : { diskMs }) }
}
