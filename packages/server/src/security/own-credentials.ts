// Finds the certificate that an operator uses on a host of the cluster: that of a server in the directory that --data
// names.
import { join } from 'node:path'
import type { Credentials, Trust } from '@coppice/runtime'
import { EXIT, ExitError } from '../base/exit.ts'
import type { NamedCluster } from '../base/operator.ts'
import { readClusterFile } from '../host/cluster-file.ts'
import { readMachine, serverDirs } from '../host/machine-file.ts'
import { serverCredentials } from './certificates/external-certificates.ts'

/** If the cluster was selected by its address, the default data directory may belong to another cluster. */
export function usesDataDir({ config, dataGiven }: Pick<NamedCluster, 'config' | 'dataGiven'>): boolean {
  return config === undefined || dataGiven
}

/** The certificate of a server of the selected cluster, if this host has one. */
export function ownCredentials(cluster: Pick<NamedCluster, 'config' | 'data' | 'dataGiven'>): Credentials | undefined {
  return usesDataDir(cluster) ? credentialsIn(cluster.data) : undefined
}

/** Returns undefined if no server with a certificate has its data in the directory. */
export function credentialsIn(dataDir: string): Credentials | undefined {
  const machine = readMachine(dataDir)
  const dev = readClusterFile(dataDir)
  const dirs = [
    dataDir,
    ...(machine === undefined ? [] : serverDirs(dataDir, machine)),
    ...(dev === undefined ? [] : dev.configServers.map(({ id }) => join(dataDir, id))),
  ]
  for (const dir of dirs) {
    const credentials = serverCredentials(dir)
    if (credentials !== undefined) return credentials
  }
  return undefined
}

/**
 * The CAs with which to verify the servers: the credentials of a server on this host, or else the CA in the
 * cluster's URL. Returns undefined if neither is known, as for an unsecured cluster.
 */
export function trustOf(cluster: NamedCluster): Trust | undefined {
  const { ca } = cluster
  const credentials = ownCredentials(cluster)
  if (credentials !== undefined) return { credentials }
  return ca === undefined ? undefined : { ca }
}

/** Like `ownCredentials`, but throws a usage error if this host has none. */
export function requireCredentials(cluster: NamedCluster): Credentials {
  const credentials = ownCredentials(cluster)
  if (credentials !== undefined) return credentials
  throw new ExitError(EXIT.usage, `--data: ${cluster.data} is not the data directory of a host of a secured cluster`)
}
