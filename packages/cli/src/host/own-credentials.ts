// The certificate with which an operator acts on a machine of the cluster: that of a server there,
// by the data directory that --data names.
import { join } from 'node:path'
import type { Credentials } from '@coppice/runtime'
import { readMachine, serverDirs } from '@coppice/server/internal/host'
import { serverCredentials } from '@coppice/server/internal/security'
import { readClusterFile } from '../dev/cluster-file.js'

/** undefined: no server with a certificate has its data there. */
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
