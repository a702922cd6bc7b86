// A config server in reserve does not run, and nobody else would renew its certificate: one day it is
// needed, and then it must be a server of the cluster still.
import { join } from 'node:path'
import { Credentials } from '@coppice/runtime'
import type { Machine } from './machine-file.js'

export async function renewReserve(dataDir: string, machine: Machine): Promise<void> {
  const { configServer, replica, configServers } = machine
  const idle = Credentials.open(join(dataDir, configServer.id))
  const running = Credentials.open(join(dataDir, replica.id))
  if (idle === undefined || running === undefined) return
  const { renewIdle } = await import('@coppice/authority')
  await renewIdle(
    idle,
    running,
    configServers.map(({ address }) => address),
  )
}
