// Finds the CA for a backup file. Its private key is read from the disk of a config server on this host; no server
// ever sends it to a client.
import { dirname, join, resolve } from 'node:path'
import type { BackupManifest } from '@coppice/protocol'
import type { NamedCluster } from '../../base/operator.ts'
import { readClusterFile } from '../../host/cluster-file.ts'
import { readMachine } from '../../host/machine-file.ts'
import { ownCredentials } from '../../security/own-credentials.ts'

/**
 * Returns the cluster's CA for the backup's manifest. `ca` is empty for a cluster without TLS. `authority`, which
 * includes the private key, is absent if this host does not have the current CA.
 */
export async function localAuthority(cluster: NamedCluster): Promise<Pick<BackupManifest, 'ca' | 'authority'>> {
  const data = resolve(cluster.data)
  const credentials = ownCredentials(cluster)
  const ca = [...(cluster.ca ?? credentials?.rootFingerprints ?? [])]
  if (credentials?.rootFingerprints.some((each) => ca.includes(each)) !== true) return { ca }
  const { Authority } = await import('../../security/authority/ca/authority.ts')
  // Search the parent directory too. A scheduled backup passes the replica's directory, which is a subdirectory of the
  // host's.
  for (const dir of [data, ...configDirsIn(data), ...configDirsIn(dirname(data))]) {
    const authority = await Authority.open(dir)
    // Compare the root certificates, because a former config server may hold a CA that has been replaced since.
    if (authority.texts !== undefined && authority.roots.trim() === credentials.roots.trim())
      return { ca, authority: { ...authority.texts, leftOut: [...authority.texts.leftOut] } }
  }
  return { ca }
}

function configDirsIn(dir: string): string[] {
  const host = readMachine(dir)
  const servers = host === undefined ? (readClusterFile(dir)?.configServers ?? []) : [host.configServer]
  return servers.map(({ id }) => join(dir, id))
}
