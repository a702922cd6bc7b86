// Finds the certificate that an operator uses on a host of the cluster: that of a server in the directory that --data
// names.
import { join } from 'node:path'
import type { Credentials } from '@coppice/runtime'
import { readMachine, serverDirs } from '@coppice/server/internal/host'
import { serverCredentials } from '@coppice/server/internal/security'
import type { Settings } from '../base/settings.js'
import { readClusterFile } from '../dev/cluster-file.js'

/** If the cluster was selected by its address, the default data directory may belong to another cluster. */
export function usesDataDir({ config, dataGiven }: Pick<Settings, 'config' | 'dataGiven'>): boolean {
  return config === undefined || dataGiven
}

/** The certificate of a server of the selected cluster, if this host has one. */
export function ownCredentials(settings: Pick<Settings, 'config' | 'data' | 'dataGiven'>): Credentials | undefined {
  return usesDataDir(settings) ? credentialsIn(settings.data) : undefined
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
