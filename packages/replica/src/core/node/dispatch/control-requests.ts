// Answers the requests of clients that any valid token may make: the status, the configuration, the
// time and the state's hash.
import { NO_STATUS } from '@coppice/protocol'
import type { ClientToReplica, ConnectionId, Millis } from '@coppice/protocol'
import type { TimeRange } from '../../services/time/true-time.ts'
import type { Parts } from '../../parts/parts.ts'
import type { Services } from '../../services/services.ts'
import { statusOf } from '../status.ts'

type Needs = Pick<
  Services,
  | 'access'
  | 'bytes'
  | 'disk'
  | 'lag'
  | 'log'
  | 'options'
  | 'recovered'
  | 'role'
  | 'space'
  | 'state'
  | 'step'
  | 'supervision'
  | 'time'
  | 'versions'
>
type ControlRequest = Extract<ClientToReplica, { kind: 'status' | 'getConfig' | 'time' | 'hash' }>

export function onControlRequest(s: Needs, parts: Parts, connection: ConnectionId, m: ControlRequest): void {
  // Only a clerk asks without a request id, and accepts a configuration at any time.
  if (m.kind === 'getConfig' && m.requestId === 0 && m.group === s.role.meta.group) parts.searching.onAsked(connection)
  const unsure = (): void => refuseRequest(s, connection, m)
  parts.questions.onControl(connection, m.requestId, () => answerRequest(s, parts, connection, m), unsure)
}

function answerRequest(s: Needs, parts: Parts, connection: ConnectionId, m: ControlRequest): void {
  switch (m.kind) {
    case 'status':
      return parts.statusLease.whenHeld(() =>
        s.step.reply(connection, {
          kind: 'statusAnswer',
          requestId: m.requestId,
          status: statusOf(s, parts, mayNameKeys(s, connection)),
        }),
      )
    case 'getConfig': {
      // A clerk asks a replica for the configuration when all config servers that it knows are gone. This replica
      // knows only the configuration of its own group.
      const configuration =
        m.group === s.role.meta.group ? (s.role.configuration ?? parts.standby.storedConfiguration ?? null) : null
      const { requestId } = m
      return s.step.reply(connection, { kind: 'config', requestId, leader: parts.reporter.leader, configuration })
    }
    case 'time':
      return sendTime(s, parts, connection, m.requestId)
    case 'hash':
      return parts.hash.onAsk(
        connection,
        m,
        m.scrubSince === undefined ? undefined : parts.scrub.report(m.scrubSince, mayNameKeys(s, connection)),
      )
  }
}

/** Only a caller who may read every key learns which keys are damaged. */
function mayNameKeys(s: Needs, connection: ConnectionId): boolean {
  const { lost, job } = s.recovered.changes.values ?? {}
  if (s.state.stateless || (!lost?.size && job?.stuckOn === undefined)) return false
  const { refusal, allowed } = s.access.permitOf(connection)
  if (refusal !== undefined) return false
  return allowed === undefined || (allowed.read && allowed.prefixes.length === 0 && allowed.ranges === undefined)
}

/**
 * Sends an empty answer, which makes the client retry. Used when no replica can check the caller's token at the
 * moment.
 */
function refuseRequest(s: Needs, connection: ConnectionId, { kind, requestId }: ControlRequest): void {
  const { id } = s.options
  if (kind === 'status') {
    const status = { ...NO_STATUS, id, group: s.role.meta.group, role: 'spare' as const }
    return s.step.reply(connection, { kind: 'statusAnswer', requestId, status })
  }
  if (kind === 'getConfig') s.step.reply(connection, { kind: 'config', requestId, leader: '', configuration: null })
  else if (kind === 'time') s.step.reply(connection, { kind: 'timeAnswer', requestId, range: null })
}

/**
 * Answers a time query. Only the current primary may answer, so that a client never sees the time decrease when it
 * changes servers. As for a read, the primary must therefore confirm its epoch with a lease or a ping round.
 */
function sendTime(s: Needs, parts: Parts, connection: ConnectionId, requestId: number): void {
  const known = s.role.leading ? s.time.trueTime.rangeToSend(s.step.now, s.role.params.drift) : undefined
  const range = known === undefined ? null : roundedRange(known)
  const answer = (leads: boolean): void =>
    s.step.reply(connection, { kind: 'timeAnswer', requestId, range: leads ? range : null })
  if (range === null) return answer(false)
  if (s.role.params.leaseReads && parts.lease.valid(s.step.now)) return answer(true)
  parts.ping.join((outcome) => answer(outcome === 'confirmed'))
}

function roundedRange({ earliestMs, latestMs }: TimeRange): { earliestMs: Millis; latestMs: Millis | null } {
  return { earliestMs, latestMs: latestMs === Infinity ? null : latestMs }
}
