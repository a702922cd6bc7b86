// Registers replicas in a group's register (PROTOCOL P7). A server is identified by (id, storeId). A replica that
// reports a known id with a different store counts as a different server. That replica cannot take over the id while
// the original server is still a member.
import type { ConfigState, Epoch, GroupName, NodeId, Report, ServerEntry } from '@coppice/protocol'
import { serverCommandOf } from '@coppice/protocol/internal/helpers'
import { MAX_SERVERS } from '../tuning.ts'
import type { ControllerHost } from './controller-host.ts'
import { hasEnded } from './ended.ts'
import { withListed } from './preference.ts'
import { forkIndexOf, hasOtherHistory } from '../register/forks.ts'

type Registering = Pick<Report, 'server' | 'wanted' | 'nonVoting'>

export type Registration =
  | { readonly kind: 'known' }
  /** The entry must be added to the register, or must replace an outdated entry. */
  | { readonly kind: 'register'; readonly entry: ServerEntry }
  | { readonly kind: 'refused'; readonly reason: string }

/**
 * Decides how to handle the registration in a replica's report. `busy` is true while a reconfiguration attempt runs.
 * The attempt has already looked up the stores of the new members, so no id may change its store until the attempt
 * ends.
 */
export function registrationOf(s: ConfigState, report: Report, busy: boolean): Registration {
  const { server } = report
  const held = s.servers.find((e) => e.id === server.id)
  if (held === undefined) {
    if (s.configServers.some((e) => e.id === server.id))
      return refused(`the id ${server.id} is already used by a config server`)
    if (hasEnded(s)) return refused(endedMessage(s.group, report.epoch))
    if (s.servers.length >= MAX_SERVERS)
      return refused(`group ${s.group} already has the maximum of ${MAX_SERVERS} servers`)
    return { kind: 'register', entry: server }
  }
  if (held.storeId === server.storeId) {
    return isRegistered(s, report) ? { kind: 'known' } : { kind: 'register', entry: server }
  }
  // P7: an empty store must not take the place of a member's lost store.
  if (s.members.includes(server.id))
    return refused(
      `${server.id} is registered as a member with a different data directory; that member must be replaced first`,
    )
  if (busy) return refused('a reconfiguration is running; try again')
  return { kind: 'register', entry: server }
}

/**
 * Returns the register value with the entry added, or undefined if the entry is already present or no longer allowed.
 * The report's `wanted` sets the number of members if this is the first server of a new group.
 */
export function register(before: ConfigState, report: Registering): ConfigState | undefined {
  if (isRegistered(before, report)) return undefined
  const { server: entry, wanted, nonVoting } = report
  const s = withListed(before, 'nonVoting', entry.id, nonVoting === true)
  const held = s.servers.find((e) => e.id === entry.id)
  if (held === undefined) {
    if (hasEnded(s) || s.servers.length >= MAX_SERVERS) return undefined
    const isFirst = s.epoch === 0 && s.servers.length === 0
    return { ...s, servers: [...s.servers, entry], wanted: isFirst ? (wanted ?? s.wanted) : s.wanted }
  }
  if (held.storeId !== entry.storeId && s.members.includes(entry.id)) return undefined
  return { ...s, servers: s.servers.map((e) => (e.id === entry.id ? entry : e)) }
}

function isRegistered(s: ConfigState, { server: { id, storeId, address, zone }, nonVoting }: Registering): boolean {
  const isListed = s.servers.some(
    (e) => e.id === id && e.storeId === storeId && e.address === address && e.zone === zone,
  )
  return isListed && (s.nonVoting?.includes(id) === true) === (nonVoting === true)
}

/**
 * P7: returns the rejection message for a server that reports to a removed group. The message depends on whether the
 * server missed the removal or is trying to create a new group with the same name.
 */
function endedMessage(group: GroupName, epoch: Epoch): string {
  return epoch > 0
    ? `group ${group} was removed; remove it here too: ${serverCommandOf(`group rm ${group} --yes`)}`
    : `the name ${group} belonged to a group that was removed, and cannot be reused; choose another name`
}

/**
 * M6: returns true if the report comes from another history of the group, and must be ignored. The replica is told to
 * stop only after a confirm round, because a deposed leader does not know the newest epochs. A fence stops the whole
 * process for good, so it waits while another group needs that process to resume.
 */
export function refuseOtherHistory(
  host: Pick<ControllerHost, 'id' | 'chosen' | 'out' | 'afterRound' | 'isNeededToResume'>,
  report: Report,
  reportOf: (id: NodeId) => Report | undefined,
): boolean {
  if (!hasOtherHistory(host.chosen, report, reportOf)) return false
  host.afterRound(() => {
    if (!hasOtherHistory(host.chosen, report, reportOf) || host.isNeededToResume(report.server.id)) return
    const { group, nonce, epoch, server, checkpointId: forked } = report
    const forkedAt = forkIndexOf(host.chosen, report)
    const entries = report.nextIndex - (forkedAt ?? report.entriesFrom ?? report.committedIn![1])
    host.out.event('historyForked', { group, id: server.id, address: server.address, epoch, entries })
    const reason = 'its log belongs to another history of the group'
    host.out.send(server.id, {
      kind: 'answer',
      group,
      nonce,
      reason,
      leader: host.id,
      configuration: null,
      forked,
      forkedAt,
    })
  })
  return true
}

function refused(reason: string): Registration {
  return { kind: 'refused', reason }
}
