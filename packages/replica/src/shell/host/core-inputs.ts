// The inputs that a core gets from its process: its options when it is loaded, and the host's health while it runs.
import { MIN_LOG_BYTES_KEPT, SNAPSHOT_EVERY_BYTES, type Millis } from '@coppice/protocol'
import { randomSeed, systemClock } from '@coppice/runtime'
import { hasBacklog, hasLeases, hasStorm, watchMemory } from '@coppice/runtime/internal/helpers'
import { cpuLoad, cpuUsedMs, VERSION } from '@coppice/runtime/server'
import type { HostHealth } from '../../core/host-health.ts'
import type { ReplicaOptions } from '../../core/options.ts'
import type { MachineView } from '../monitor/host-monitor.ts'
import type { HostReplicaOptions } from '../options.ts'
import type { JournalStorage } from '../store/storage.ts'
import type { GroupProcess } from './group-process.ts'

/** The heap that the core takes for a range that a gateway watches, at most. */
const FEED_BYTES = 4_096

/** Returns undefined if the history and the values stay in memory. */
export function journalFilesOf({ store, hasJournalFiles }: HostReplicaOptions): JournalStorage | undefined {
  return hasJournalFiles === false ? undefined : store.journal
}

/** `kept` is what all cores of one replica have in common. */
export function coreOptionsOf(
  options: HostReplicaOptions,
  host: GroupProcess,
  kept: Pick<ReplicaOptions, 'counts' | 'startedAt'>,
): ReplicaOptions {
  const { id, zone, configServers, snapshotEveryBytes, minLogBytesKept, clockErrorMs, wanted } = options
  // An additional group may be created or started after the config servers that it knows have been replaced.
  const known = new Set([...configServers, ...(options.store.meta.configServers ?? [])].map((each) => each.id))
  const newer = host.configServers.filter((each) => !known.has(each.id))
  return {
    id,
    address: host.reached!,
    ...(zone === undefined ? {} : { zone }),
    ...(clockErrorMs === undefined ? {} : { clockErrorMs }),
    ...(wanted === undefined ? {} : { wanted }),
    ...host.quiescence,
    holdVersion: options.holdVersion,
    nonVoting: options.nonVoting,
    ...kept,
    maxFeeds: Math.floor(watchMemory.limitBytes / FEED_BYTES),
    configServers: [...configServers, ...newer],
    listHistory: host.listHistory,
    pid: process.pid,
    version: VERSION,
    seed: randomSeed(),
    snapshotEveryBytes: snapshotEveryBytes ?? SNAPSHOT_EVERY_BYTES,
    minLogBytesKept: minLogBytesKept ?? MIN_LOG_BYTES_KEPT,
  }
}

export function healthOf(machine: MachineView, wallMs: () => Millis, sleptMs: Millis, lateMs: Millis): HostHealth {
  const wallAfter = systemClock.now()
  const { doubtMs } = systemClock
  const cpu = cpuLoad()
  return {
    kind: 'health',
    wallMs: wallMs(),
    wallAfter,
    doubtMs,
    sleptMs,
    lateMs: Math.max(lateMs, cpu.waitMs),
    cpuUsage: cpu.usage,
    cpuMs: cpuUsedMs(),
    freeDiskBytes: machine.diskBytes,
    bareDiskBytes: machine.bareDiskBytes,
    diskRefusal: machine.diskRefusal,
    ballastBytes: machine.ballast?.bytes,
    memory: machine.memory,
    diskMs: machine.diskMs,
    hasBacklog: hasBacklog(),
    hasStorm: hasStorm(),
    hasLeases: hasLeases(sleptMs),
  }
}
