// Finds the certificate that an operator uses on a host of the cluster: that of a server in the directory that --data
// names.
import { join } from 'node:path'
import type { Credentials } from '@coppice/runtime'
import { readMachine, serverDirs } from '@coppice/server/internal/host'
import { serverCredentials } from '@coppice/server/internal/security'
import { readClusterFile } from '../dev/cluster-file.js'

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
