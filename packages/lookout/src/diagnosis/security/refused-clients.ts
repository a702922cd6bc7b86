// Finds clients and proxies that fail before their first request, from the refusals that servers have logged.
import { listOf, type Finding } from '../finding.js'
import { LATELY_MS, type InspectedCluster } from '../view/inspection.js'

/** By the code of a refusal: what the client does, and the remedy. */
const REMEDIES = {
  TLS_VERSION: [
    'does not offer TLS 1.3',
    'To accept TLS 1.2, restart the servers with --tls-min-version 1.2 or COPPICE_TLS_MIN_VERSION=1.2',
  ],
  TLS_CERTIFICATE: [
    "rejects the servers' certificates",
    'Give it the CA that "coppice certs ca" prints. If it uses the name of a proxy: coppice certs names --add NAME',
  ],
  GRPC_OVER_HTTP1: ['sends gRPC over HTTP/1.1', 'Configure the proxy to connect to the servers with HTTP/2'],
} as const

/** The findings are advice, because anyone who reaches a port can cause them. */
export function refusedClientFindings({ servers }: InspectedCluster): Finding[] {
  return Object.entries(REMEDIES).flatMap(([code, [fault, next]]): Finding[] => {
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
