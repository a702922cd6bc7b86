// A worker process of the queue benchmark. It answers each message with the times that its jobs have waited since the last.
import { now, openQueue } from './queues.mjs'

const [system, address, concurrency] = process.argv.slice(2)
const waits = []
const queue = await openQueue(system, address)
queue.work(({ data }) => void waits.push(now() - data.at), Number(concurrency))
process.on('message', () => process.send(waits.splice(0)))
for (const event of ['SIGTERM', 'disconnect']) process.once(event, () => queue.close().finally(() => process.exit()))
process.send('ready')
