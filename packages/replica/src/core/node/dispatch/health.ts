// Passes the host's periodic measurements on to the services and parts that use them.
import type { NodeId } from '@coppice/protocol'
import type { ReplicaInput } from '../../io.ts'
import type { Parts } from '../../parts/parts.ts'
import type { Services } from '../../services/services.ts'

type Needs = Pick<Services, 'disk' | 'log' | 'recovered' | 'space' | 'state' | 'step' | 'time'>

export function onHealth(s: Needs, parts: Parts, health: Extract<ReplicaInput, { kind: 'health' }>): void {
  const { now } = s.step
  const { wallMs, wallAfter = now, doubtMs = 0, sleptMs, lateMs = sleptMs, cpuUsage = 0, cpuMs } = health
  s.space.diskRefusal = health.diskRefusal
  s.space.ballastBytes = health.ballastBytes ?? 0
  const copyBytes = s.recovered.changes.values?.copyBytes(now)
  s.space.look(health.freeDiskBytes, health.memory, s.log, s.state.machineSize, copyBytes)
  s.state.limitHistory(s.space.historyGrowthBytes)
  s.state.setFull(s.space.isFull)
  s.space.forecast.look(now, s.space)
  s.recovered.journalIo.trim(now, s.space.freeDiskBytes)
  parts.snapshots.onHealth()
  parts.conversion.onHealth(health.bareDiskBytes ?? health.freeDiskBytes)
  parts.valueWaits.onHealth()
  parts.fetch.onHealth()
  parts.timing.onHealth(lateMs, cpuUsage, cpuMs ?? 0, health.diskMs)
  if (cpuMs !== undefined) parts.primary.onHealth(cpuMs)
  s.time.trueTime.onHealth(wallMs, wallAfter, now)
  parts.lease.onHealth(doubtMs, sleptMs)
  // Time during which this process was paused does not count against the disk or the backups.
  if (sleptMs > 0) {
    s.disk.forgive(now, sleptMs)
    parts.replication.forgive(sleptMs)
  }
  parts.trouble.onHealth(health, health.hasLeases === true || parts.forwardedRenewals.hasRenewers)
  if (health.hasBacklog === true) parts.watches.deferred.noteBusy(now, 'backlog')
  parts.replication.latency.sampleWaits()
  parts.alarms.look()
}

/** R6: restarts every timeout that waits for `peer`. */
export function onProgress(parts: Parts, peer: NodeId): void {
  for (const part of [parts.timing, parts.replication, parts.fetch, parts.source, parts.blocks]) part.onProgress(peer)
}
