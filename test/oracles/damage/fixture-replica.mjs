// The replica that writes a fixture. It takes snapshots early and keeps no log before them, so the fixture stays small.
import { parseArgs } from 'node:util'
import { createLogger } from '@coppice/runtime/server'
import { startVkvReplica } from '@coppice/vkv/server'

const FLAGS = ['id', 'listen', 'advertise', 'config', 'data', 'history', 'value-cache']
const { values: flags } = parseArgs({ options: Object.fromEntries(FLAGS.map((name) => [name, { type: 'string' }])) })
const [id, address] = flags.config.split('=')
await startVkvReplica({
  id: flags.id,
  group: 'main',
  listen: flags.listen,
  configServers: [{ id, address }],
  dataDir: flags.data,
  logger: createLogger({ id: flags.id, role: 'replica', level: 'info' }),
  historyBytes: parseInt(flags.history) * 2 ** 20,
  valueCacheBytes: Number(flags['value-cache']),
  snapshotEveryBytes: 2 ** 20,
  minLogBytesKept: 0,
})
process.on('disconnect', () => process.exit(1))
process.send('ready')
