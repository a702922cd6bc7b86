// Measures the cost of a batch for three processes that only relay it, append it durably and acknowledge it.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import { join } from 'node:path'
import { startScript, nextMessage } from '../base/script.ts'
import type { AtEnd } from '../base/tool.ts'

const BACKUPS = 2
const IN_FLIGHT = 2

export interface Relayed {
  readonly batchesPerSecond: number
  /** CPU time per batch, in µs. */
  readonly primary: number
  readonly backup: number
}

export async function relay(atEnd: AtEnd, dir: string, bytes: number, seconds: number): Promise<Relayed> {
  const start = async (name: string, ...ports: number[]): Promise<{ child: ChildProcess; port: number }> => {
    const child = startScript(atEnd, new URL('relay-process.ts', import.meta.url), join(dir, name), bytes, ...ports)
    return { child, port: await nextMessage<number>(child) }
  }
  const backups = await Promise.all(Array.from({ length: BACKUPS }, (_, i) => start(`relay-${i}`)))
  const primary = await start('relay-primary', ...backups.map(({ port }) => port))
  const costs = (): Promise<number[]> =>
    Promise.all(
      [primary, ...backups].map(({ child }) => {
        child.send('cost')
        return nextMessage<number>(child)
      }),
    )
  const batch = Buffer.alloc(bytes)
  let batches = 0
  const client = connect(primary.port, '127.0.0.1').setNoDelay(true)
  client.on('data', ({ length }: Buffer) => {
    batches += length
    for (let i = 0; i < length; i++) client.write(batch)
  })
  await once(client, 'connect')
  for (let i = 0; i < IN_FLIGHT; i++) client.write(batch)
  await pause(1)
  await costs()
  const before = batches
  await pause(seconds)
  const [own, ...others] = await costs()
  const batchesPerSecond = (batches - before) / seconds
  client.destroy()
  for (const { child } of [primary, ...backups]) child.disconnect()
  return { batchesPerSecond, primary: own!, backup: others.reduce((sum, each) => sum + each) / BACKUPS }
}

function pause(seconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, seconds * 1_000))
}
