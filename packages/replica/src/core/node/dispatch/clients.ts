// Dispatches the messages of clients to the responsible parts.
import type { ClientToReplica, ConnectionId } from '@coppice/protocol'
import type { Parts } from '../../parts/parts.ts'
import type { Services } from '../../services/services.ts'
import { onControlRequest } from './control-requests.ts'

type Needs = Pick<
  Services,
  | 'access'
  | 'bytes'
  | 'counts'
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

export function onClientMessage(s: Needs, parts: Parts, connection: ConnectionId, m: ClientToReplica): void {
  parts.upkeep.onContact(connection)
  if ((m.kind === 'requests' || m.kind === 'reads') && s.access.callers.anyAsked)
    s.counts.arrived(s.access.tokenOf(connection), m.count, m.ops.end - m.ops.start)
  if (parts.forwarder.take(connection, m) || parts.renewals.take(connection, m)) return
  switch (m.kind) {
    case 'requests':
    case 'register':
    case 'skip':
      return parts.inbox.onWrite(connection, m)
    case 'reads':
      return parts.inbox.onReads(connection, m)
    case 'watch':
      return parts.watches.onWatch(connection, m)
    case 'unwatch':
      return parts.watches.onUnwatch(connection, m)
    case 'credit':
      return parts.watches.onCredit(connection, m)
    case 'attach':
      parts.watches.deferred.noteBusy(s.step.now, 'arrival')
      parts.tokenRevalidator.tellIfEnded(connection)
      return parts.attached.onAttach(connection, m.epoch)
    case 'zone':
      return parts.writes.onZone(connection, m.zone)
    case 'tokens':
      return parts.tokens.onTokens(connection, m)
    case 'status':
    case 'getConfig':
    case 'time':
    case 'hash':
      return onControlRequest(s, parts, connection, m)
  }
}
