// Finds requirements for the certificates of users that are in force although no present host or command names them.
import { listOf, type Finding } from '../finding.ts'
import type { InspectedCluster } from '../view/inspection.ts'
import { commandOf } from '../remedies.ts'

export function storedTrustFindings({ state, servers, liveness, options = '' }: InspectedCluster): Finding[] {
  // Only the config leader's view has the replicas of all groups.
  if (state === undefined || liveness?.places === undefined) return []
  const present = Object.keys(liveness.places)
  const isOnHost = /(^| )--data /.test(options)
  const onHost = (args: string): string => commandOf({ options: isOnHost ? options : '--data DIR' }, args)
  const sources = servers.find(({ trustSources }) => trustSources !== undefined)?.trustSources ?? []
  return sources
    .filter(({ isAdded, replicas }) => !isAdded && !replicas.some((id) => present.includes(id)))
    .map(({ ca, replicas }) => {
      const what = ca
        ? `the CA ${JSON.stringify(ca.subject)} is trusted for users`
        : 'passwords need a client certificate'
      const origin = replicas.length === 0 ? 'a restored backup' : `the former ${listOf(replicas)}`
      const keep = onHost(ca ? `certs client-ca --add ${ca.fingerprint}` : 'certs client-ca --require')
      const end = onHost(ca ? `certs client-ca --remove ${ca.fingerprint}` : 'certs client-ca --no-require')
      return {
        name: 'stored-trust',
        cause: `${what}, but no present host or command says so: the setting comes from ${origin}`,
        effect: ca ? 'Whoever has the key of that CA can act as any user of the etcd API' : '',
        next: `To keep it, run on a host of the cluster: "${keep}". To end it: "${end}"`,
        isAdvice: true,
        // A restore is meant to bring the trust back.
        ...(replicas.length === 0 && { isHint: true }),
      }
    })
}
