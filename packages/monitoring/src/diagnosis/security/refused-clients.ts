// Finds clients and proxies that servers refuse, and that may not show the reason themselves.
import { type CommandTarget } from '@coppice/protocol/internal/helpers'
import { listOf, type Finding } from '../finding.ts'
import { LATELY_MS, type InspectedCluster } from '../view/inspection.ts'
import { commandOf, targetOf } from '../remedies.ts'

/** By the code of a refusal: what the client does, and the remedy. */
const remediesFor = (target: CommandTarget) =>
  ({
    TLS_VERSION: [
      'does not offer TLS 1.3',
      'To accept TLS 1.2, restart the servers with --tls-min-version 1.2 or COPPICE_TLS_MIN_VERSION=1.2',
    ],
    TLS_CERTIFICATE: [
      "rejects the servers' certificates",
      `Give it the CA that "${commandOf(target, 'certs ca')}" prints. If it uses the name of a proxy: ${commandOf(target, 'certs names --add NAME')}`,
    ],
    GRPC_OVER_HTTP1: ['sends gRPC over HTTP/1.1', 'Configure the proxy to connect to the servers with HTTP/2'],
  }) as const

/** A refused renewal is reported for this many ms, because its harm shows only when the lease has expired. */
const REFUSED_RENEWAL_MS = 15 * 60_000

/** The findings are advice, because anyone who reaches a port can cause them. */
export function refusedClientFindings(cluster: InspectedCluster): Finding[] {
  return [...refusedConnections(cluster), ...refusedRenewals(cluster)]
}

function refusedRenewals(cluster: InspectedCluster): Finding[] {
  const { servers, state } = cluster
  const refusals = servers.flatMap(({ id, vitals }) => {
    const last = vitals?.replica?.refusedRenewal
    return last !== undefined && last.agoMs < REFUSED_RENEWAL_MS ? [{ id, ...last }] : []
  })
  const [last] = refusals.toSorted((a, b) => a.agoMs - b.agoMs)
  if (last === undefined) return []
  return [
    {
      name: 'renewal-refused',
      cause: `${last.id} refused to renew etcd leases ${Math.round(last.agoMs / 1_000)} s ago for a client at ${last.from} that has no identity, such as "etcd grpc-proxy"`,
      effect: 'Those leases expire while their holders are alive, and a proxy hides the failure from them',
      next: `Give the proxy the client certificate of a token. Create it on a host of the cluster: ${commandOf(targetOf(cluster), 'token create proxy --scope read,write,lock --expires 365d --certificate proxy-tls', state?.group)}`,
      isAdvice: true,
    },
  ]
}

function refusedConnections(cluster: InspectedCluster): Finding[] {
  const { servers } = cluster
  return Object.entries(remediesFor(targetOf(cluster))).flatMap(([code, [fault, next]]): Finding[] => {
    const refusals = servers.flatMap(({ id, events = [] }) => {
      const last = events.findLast(({ name, fields }) => name === 'linkRefused' && fields['code'] === code)
      return last !== undefined && last.agoMs < LATELY_MS ? [{ id, from: String(last.fields['from']) }] : []
    })
    if (refusals.length === 0) return []
    const effect = `It cannot use ${listOf(refusals.map(({ id }) => id))}`
    return [
      { name: 'client-refused', cause: `a client at ${refusals[0]!.from} ${fault}`, effect, next, isAdvice: true },
    ]
  })
}
