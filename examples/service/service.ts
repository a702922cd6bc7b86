// A service with live settings, discovery, a semaphore, a queue, a leader and traces.
// With COPPICE_URL set, start several:
//   curl http://127.0.0.1:PORT; coppice kv put settings/reports '{"greeting":"hi"}'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { ConsoleSpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node'
import { connect, type Kv } from 'coppice'
import { traceCalls } from 'coppice/vkv/otel'
import * as z from 'zod'

new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(new ConsoleSpanExporter())] }).register()
traceCalls()

// During an outage, requests get an error at once.
await using db = await connect(undefined, { timeout: '1m', failFast: true })
using settings = await db.kv.typed(z.object({ greeting: z.string() }), { prefix: 'settings/' }).mirror()
const instance = z.object({ url: z.url(), since: z.date() })
const instances = db.kv.typed(instance, { prefix: 'services/reports/' })
using peers = await instances.mirror()
// All instances together make at most two reports at a time.
const reports = db.semaphore('reports', { limit: 2 })

// Any instance delivers a report, and each delivery is counted exactly once.
const deliveries = db.queue('reports/deliveries', { schema: z.object({ number: z.number() }) })
deliveries.work(
  async (job) => {
    console.log(`delivering report ${job.data.number}`)
    await job.complete(db.kv.txn().increment('reports/delivered'))
  },
  { concurrency: 4 },
)

function report(): Promise<object> {
  return reports.withPermit(
    async (permit) => {
      const { value: number } = await permit.kv.increment('reports/made')
      await permit.kv.txn().put('reports/latest', String(number)).enqueue(deliveries, { number }).commit()
      return { number, greeting: settings.get('reports')?.greeting ?? 'hello', peers: [...peers.keys()].sort() }
    },
    { wait: '30s' },
  )
}

/** Runs at most once for each second, however often the leader changes. */
async function digest(kv: Kv): Promise<void> {
  const second = Math.floor(Date.now() / 1000)
  const claim = await kv.put(`digests/${second}`, 'begun', { ifAbsent: true, ttl: '1h' })
  if (claim.ok) console.log(`digest ${second}`)
}

const server = createServer(async (_request, response) => {
  const [status, body] = await db.waitUntil(report()).then(
    (made) => [200, JSON.stringify(made)] as const,
    (error: unknown) => [503, String(error)] as const,
  )
  // A busy client would otherwise keep a closing server open.
  response.writeHead(status, server.listening ? {} : { connection: 'close' }).end(body)
}).listen(0, '127.0.0.1')
await once(server, 'listening')

const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
await instances.register(address, { url: `http://${address}`, since: new Date() })
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, () => Promise.all([db.waitUntil(once(server.close(), 'close')), db.drain()]))
}
console.log(`listening on ${address}`)

// One instance leads at a time. The loop outlasts an outage, and ends with the drain.
for await (const lead of db.campaign('digests')) {
  while (!lead.signal.aborted) {
    await digest(lead.kv).catch((error: unknown) => console.error(`no digest: ${String(error)}`))
    await sleep(250)
  }
}
