// A service with live settings, discovery, a semaphore and traces. Start several with COPPICE_URL set, and try:
//   curl http://127.0.0.1:PORT; coppice kv put settings/reports '{"greeting":"hi"}'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { ConsoleSpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node'
import { connect } from 'coppice'
import { traceCalls } from 'coppice/vkv/otel'
import * as z from 'zod'

new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(new ConsoleSpanExporter())] }).register()
traceCalls()

await using db = await connect(undefined, { timeout: '1m' })
using settings = await db.kv.typed(z.object({ greeting: z.string() }), { prefix: 'settings/', exact: true }).mirror()
const instance = z.object({ url: z.url(), since: z.date() })
const instances = db.kv.typed(instance, { prefix: 'services/reports/', exact: true })
using peers = await instances.mirror()
// All instances together make at most two reports at a time.
const reports = db.semaphore('reports', { limit: 2 })

async function report(): Promise<object> {
  await using permit = await reports.acquire({ wait: '30s' })
  const { value: number } = await permit.kv.increment('reports/made')
  return { number, greeting: settings.get('reports')?.greeting ?? 'hello', peers: [...peers.keys()].sort() }
}

await using server = createServer((_request, response) => {
  report().then(
    (made) => response.end(JSON.stringify(made)),
    (error: unknown) => response.writeHead(503).end(String(error)),
  )
}).listen(0, '127.0.0.1')
await once(server, 'listening')

const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
await using _registration = await instances.register(address, { url: `http://${address}`, since: new Date() })
console.log(`listening on ${address}`)
await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
