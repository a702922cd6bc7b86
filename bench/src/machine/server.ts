// One server: either the config server c1, or a replica that hosts the KV store and the state machine.
import { fileURLToPath } from 'node:url'
import { hostIsolated } from '@coppice/machine'
import { createLogger } from '@coppice/runtime/server'
import { startConfigServer } from '@coppice/server/configsvc'
import { startReplica } from '@coppice/server/replica'
import { vkvParts } from '@coppice/vkv/server'

export { micros, startProfile, stopProfile } from './self.ts'

export async function serve(id: string, dataDir: string, configServer: string): Promise<void> {
  const configServers = [{ id: 'c1', address: configServer }]
  const logger = createLogger({ id, role: id === 'c1' ? 'config' : 'replica', level: 'error' })
  if (id === 'c1') await startConfigServer({ id, dataDir, logger, listen: configServer, peers: configServers })
  else {
    const createGroup = async () => ({
      machine: hostIsolated([fileURLToPath(new URL('shelf.ts', import.meta.url))], false),
      logger,
    })
    const common = { id, dataDir, logger, configServers, group: 'main', listen: '127.0.0.1:0' }
    await startReplica({ ...vkvParts({}), ...common, createGroup })
  }
}
