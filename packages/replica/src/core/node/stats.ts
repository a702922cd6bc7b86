// A replica's statistics and current status. Reading them changes nothing.
import { TokenCounts, type Index, type LargestHolder, type ReplicaStats, type TokenUsage } from '@coppice/protocol'
import type { Parts } from '../parts/parts.ts'
import type { Services } from '../services/services.ts'
import type { OperationNames } from '../state/state-machine.ts'
import { REPLICATION } from '../tuning.ts'

type Needs = Pick<
  Services,
  | 'access'
  | 'counts'
  | 'disk'
  | 'lag'
  | 'log'
  | 'options'
  | 'recovered'
  | 'role'
  | 'rules'
  | 'space'
  | 'state'
  | 'step'
  | 'time'
>

export function statsOf(s: Needs, { lease, backup, replication, scrub, standby, watches }: Parts): ReplicaStats {
  const { counts, log } = s
  const { values } = s.recovered.changes
  const size = s.state.machineSize
  const leads = s.role.leading && s.role.running
  const { operations = {}, queries = {} } = s.rules.names ?? {}
  // A backup cannot tell whether its primary is idle, and sends only slow heartbeats.
  const silentMs = REPLICATION.quiescentHeartbeatMs + s.role.params.failMs
  return {
    isMember: isMember(s) ? 1 : 0,
    isPrimary: leads ? 1 : 0,
    hasPrimary: leads || (s.role.running && s.step.now - backup.lastContactAt < silentMs) ? 1 : 0,
    primaryChanges: counts.primary.changes,
    epoch: s.role.meta.epoch,
    nextIndex: log.nextIndex,
    commitIndex: s.role.commitIndex,
    durableIndex: s.disk.durableIndex,
    leaseMs: Math.round(lease.left(s.step.now)),
    logBytes: log.bytesKept,
    stateBytes: log.snapshotBytes,
    machineBytes: size && size.bytes + (s.recovered.changes.values?.storedBytes ?? 0),
    freeDiskBytes: s.space.freeDiskBytes,
    memory: s.space.memory,
    refusesForRoom: s.space.ofGroup === undefined ? 0 : 1,
    calls: counts.calls,
    failedTimers: counts.failedTimers,
    postponedExpiries: counts.postponedExpiries,
    operations: { ...byName(counts.operations, operations), ...byName(counts.queries, queries) },
    writes: counts.writes.counted,
    reads: counts.reads.counted,
    fsyncs: counts.fsyncs.counted,
    uncommittedMs: leads ? Math.round(replication.latency.oldestMs) : 0,
    lag: leads ? replication.latency.lag : {},
    standbyLagMs: s.lag.ms,
    standbyProblem: standby.staleness,
    watchers: watches.watchers,
    slowWatchers: watches.slow,
    scrub: s.options.scrub && { endedAt: scrub.endedAt ?? 0, bytes: counts.scrubbedBytes, repairs: counts.repairs },
    values: values && {
      fileBytes: s.options.values?.disk.bytes ?? 0,
      lost: values.lost.size,
      cacheHits: values.cacheHits,
      cacheMisses: values.cacheMisses,
    },
    clerks: s.recovered.table.size,
    holds: s.state.machineHolds,
    limits: [...s.state.machineLimits, ...s.state.tokens.limitsInUse(log.elapsedMs)],
    // Counting takes milliseconds in a long queue, and only the metrics need it.
    get queues() {
      return leads ? s.state.queuesAt(s.time.elapsedMs) : undefined
    },
  }
}

export function usageOf(s: Needs, { watches }: Parts, token: Index): TokenUsage {
  const { requests = 0, bytes = 0 } = s.counts.byToken.get(token) ?? {}
  return { requests, bytes, watches: watches.byToken.of(token), ...s.state.heldBy(token) }
}

/** The tokens or users with the most watches and the most connections at this replica. */
export function largestHoldersOf(
  { access, state }: Needs,
  { watches }: Parts,
): Record<'watches' | 'connections', LargestHolder | undefined> {
  const connections = new TokenCounts()
  for (const connection of access.callers.connections()) connections.add(access.tokenOf(connection), 1)
  return { watches: state.tokens.named(watches.byToken.largest), connections: state.tokens.named(connections.largest) }
}

/**
 * Whether this replica is a member. A replica that has just started has no configuration yet, and relies on the epoch
 * in its store.
 */
function isMember(s: Needs): boolean {
  return s.role.meta.epoch > 0 && !s.role.isStandby && s.role.configuration?.members.includes(s.options.id) !== false
}

function byName(counts: Float64Array, names: OperationNames): Record<string, number> {
  const named: Record<string, number> = {}
  for (const [byte, name] of Object.entries(names)) named[name] = (named[name] ?? 0) + counts[Number(byte)]!
  return named
}
