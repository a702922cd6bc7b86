// Serves a backup file from this process, which is much cheaper than starting further ones.
import { createReadStream, rmSync } from 'node:fs'
import { join } from 'node:path'
import { restoreReplica } from '@coppice/replica/server'
import { createLogger } from '@coppice/runtime/server'
import { startConfigServer } from '@coppice/server/configsvc'
import { connect } from '@coppice/vkv'
import { startVkvReplica, vkvParts } from '@coppice/vkv/server'
import { freeAddress } from '../../kit/ports.mjs'

/** Calls `use` with a connection to the restored store, and then removes that store. */
export async function withRestored(file, use) {
  const dir = `${file}.restored`
  const optionsOf = async (id, role) => ({
    id,
    listen: await freeAddress(),
    dataDir: join(dir, id),
    logger: createLogger({ id, role, write: () => undefined }),
  })
  const [config, replica] = [await optionsOf('c1', 'config'), await optionsOf('r1', 'replica')]
  const peers = [{ id: config.id, address: config.listen }]
  const servers = []
  try {
    const { machine } = vkvParts({})
    await restoreReplica({ backup: createReadStream(file), id: replica.id, dataDir: replica.dataDir, machine })
    servers.push(await startConfigServer({ ...config, peers, wanted: 1 }))
    servers.push(await startVkvReplica({ ...replica, group: 'main', configServers: peers }))
    const db = await connect([config.listen], { timeout: '30s' })
    await use(db).finally(() => db.close())
  } finally {
    for (const server of servers.reverse()) await server.stop()
    rmSync(dir, { recursive: true, force: true })
  }
}
