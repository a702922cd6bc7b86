// Finds running servers that cannot reach each other, because of a network partition or a wrong
// advertised address.
import type { Vitals } from '@coppice/protocol/internal/routes'
import { listOf, type Finding } from '../finding.ts'
import type { InspectedServer, InspectedCluster } from '../view/inspection.ts'

/**
 * A failed connection attempt is reported only if it happened within this many ms. A server immediately redials any
 * peer that it needs, and an attempt takes at most 3 s. An older failure must therefore have been resolved.
 */
const LATELY_MS = 5_000
const SLOW_ANSWER_MS = 1_000

interface Cut {
  readonly to: InspectedServer
  readonly from: InspectedServer[]
  readonly link: Vitals['links'][number]
}

export function linkFindings({ servers, liveness }: InspectedCluster): Finding[] {
  // Consider only servers that respond, because unresponsive servers are reported by other findings.
  const answering = servers.filter(({ status }) => status !== undefined)
  const cuts = new Map<string, Cut>()
  for (const from of answering) {
    for (const link of from.vitals?.links ?? []) {
      const to = answering.find(({ id }) => id === link.id)
      if (to === undefined || link.failure === undefined || liveness?.undialable?.includes(to.id) === true) continue
      // A failure while either end was stalled or not yet running is not a partition.
      if (link.failure.agoMs > Math.min(LATELY_MS, awakeMs(from), awakeMs(to))) continue
      // Skip the failure if the other end has already reported the same partition.
      if (cuts.get(from.id)?.from.includes(to) === true) continue
      const known = cuts.get(to.id)
      if (known === undefined) cuts.set(to.id, { to, from: [from], link })
      else known.from.push(from)
    }
  }
  return [...cuts.values()].map(cutFinding)
}

/** How long a server has been running without a stall. */
function awakeMs({ status, tookMs = 0, events = [] }: InspectedServer): number {
  if (tookMs > SLOW_ANSWER_MS) return 0
  const stalls = events.filter(({ name }) => name === 'loopStalled').map(({ agoMs }) => agoMs)
  return Math.min(status?.uptimeMs ?? 0, ...stalls)
}

function cutFinding({ to, from, link }: Cut): Finding {
  const ids = listOf(from.map(({ id }) => id))
  const areReplicas = [to, ...from].every(({ kind }) => kind === 'replica')
  const port = link.address.replace(/:(\d+)$/, ' $1')
  return {
    name: 'link',
    cause: `${ids} cannot reach ${to.id} at ${link.address}, although it responds to this host: ${link.failure!.reason}`,
    effect: areReplicas
      ? `${to.id} cannot be a member together with ${ids}`
      : 'Lease renewals and votes on that path are delayed or lost',
    next:
      `Check the network and firewalls between them; on the host of ${from[0]!.id}: nc -vz ${port}. ` +
      `If that address is wrong, start ${to.id} with the address at which the others can reach it: --listen HOST of "coppice run", or --advertise HOST:PORT of "coppice server"`,
  }
}
