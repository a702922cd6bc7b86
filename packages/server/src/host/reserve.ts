// Renews the certificate of a standby config server. That server is not running and cannot renew its own certificate,
// but it must have a valid one when it is started.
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
