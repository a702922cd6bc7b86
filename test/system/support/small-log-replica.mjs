// A replica that takes a snapshot after every 256 KiB of log and keeps no log before it. It takes the options of
// `coppice server replica`, and runs with the packages of whichever release it is copied next to.
import { parseArgs } from 'node:util'
import { createLogger } from '@coppice/runtime/server'
import { startVkvReplica } from '@coppice/vkv/server'

const options = Object.fromEntries(
  ['id', 'listen', 'advertise', 'config', 'data'].map((name) => [name, { type: 'string' }]),
)
const { id, listen, config, data: dataDir } = parseArgs({ options }).values
const configServers = config.split(',').map((each) => ({ id: each.split('=')[0], address: each.split('=')[1] }))
const logger = createLogger({ id, role: 'replica', level: 'info' })
const sizes = { snapshotEveryBytes: 256 * 1024, minLogBytesKept: 0 }
const replica = await startVkvReplica({ id, group: 'main', listen, configServers, dataDir, logger, ...sizes })
process.on('SIGTERM', () => void replica.leave(30_000).then(() => replica.stop()))
process.on('disconnect', () => process.exit(1))
process.send('ready')
process.exit((await replica.stopped).exitCode)
