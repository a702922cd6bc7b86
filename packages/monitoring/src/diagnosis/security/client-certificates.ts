// Finds the certificates of etcd clients that expire soon.
import type { ReplyOf } from '@coppice/protocol/internal/routes'
import type { Finding } from '../finding.ts'

/** A warning is due when less than this time is left, and also less than this part of the certificate's lifetime. */
export const CLIENT_CERTIFICATE_WARNING = { seconds: 30 * 86_400, part: 1 / 4 }

export function clientCertificateFindings(
  servers: readonly ReplyOf<'/stats'>[],
  command: (args: string) => string,
): Finding[] {
  const { seconds, part } = CLIENT_CERTIFICATE_WARNING
  const ends = new Map<string, number>()
  for (const { atMs, clientCertificates = [] } of servers)
    for (const { client, notBeforeMs, notAfterMs } of clientCertificates)
      if (notAfterMs - atMs < Math.min(seconds * 1_000, part * (notAfterMs - notBeforeMs)))
        ends.set(client, Math.min(notAfterMs, ends.get(client) ?? Infinity))
  return [...ends].map(([client, notAfterMs]) => ({
    name: 'client-certificate',
    isAdvice: true,
    cause: `the client certificate of ${JSON.stringify(client)} is valid only until ${new Date(notAfterMs).toISOString()}`,
    effect: 'After that time, the etcd API refuses the client',
    next: client.startsWith('token ')
      ? `On a host of the cluster, run "${command(`token rotate ${client.slice('token '.length)} --certificate DIR --expires 365d`)}", and give the client the new files`
      : 'Have your CA issue a new certificate with the same Common Name',
  }))
}
