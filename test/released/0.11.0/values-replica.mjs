// The replica of write-values.mjs. Its arguments are the config server's address and the data directory.
import { createLogger } from '@coppice/runtime/server'
import { startVkvReplica } from '@coppice/vkv/server'

const [address, dataDir] = process.argv.slice(2)
await startVkvReplica({
  id: 'r1',
  group: 'main',
  listen: '127.0.0.1:7411',
  configServers: [{ id: 'c1', address }],
  dataDir,
  logger: createLogger({ id: 'r1', role: 'replica', level: 'info' }),
  snapshotEveryBytes: 1024 * 1024,
  minLogBytesKept: 0,
  historyBytes: 0,
  valueCacheBytes: 0,
})
