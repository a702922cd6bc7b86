// Measures the cost of a batch for three processes that only relay it, append it durably and acknowledge it.
import { once } from 'node:events'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { AtEnd } from '../base/tool.ts'
import { startClient } from '../harness/processes.ts'
import type * as Server from './relay-server.ts'

const BACKUPS = 2
const IN_FLIGHT = 2

export interface Relayed {
  readonly batchesPerSecond: number
  /** CPU time per batch, in µs. */
  readonly primary: number
  readonly backup: number
}

export async function relay(atEnd: AtEnd, dir: string, bytes: number, seconds: number): Promise<Relayed> {
  const start = async (name: string, ...ports: number[]) => {
    const server = startClient<typeof Server>(atEnd, import.meta.resolve('./relay-server.ts'))
    return { ...server, port: await server.ask('serve', join(dir, name), bytes, ports) }
  }
  const backups = await Promise.all(Array.from({ length: BACKUPS }, (_, i) => start(`relay-${i}`)))
  const primary = await start('relay-primary', ...backups.map(({ port }) => port))
  const costs = (): Promise<number[]> => Promise.all([primary, ...backups].map(({ ask }) => ask('cost')))
  const batch = Buffer.alloc(bytes)
  let batches = 0
  const client = connect(primary.port, '127.0.0.1').setNoDelay(true)
  client.on('data', ({ length }: Buffer) => {
    batches += length
    for (let i = 0; i < length; i++) client.write(batch)
  })
  await once(client, 'connect')
  for (let i = 0; i < IN_FLIGHT; i++) client.write(batch)
  await sleep(1_000)
  await costs()
  const before = batches
  await sleep(1_000 * seconds)
  const [own, ...others] = await costs()
  const batchesPerSecond = (batches - before) / seconds
  client.destroy()
  await Promise.all([primary, ...backups].map(({ kill }) => kill()))
  return { batchesPerSecond, primary: own!, backup: others.reduce((sum, each) => sum + each) / BACKUPS }
}
