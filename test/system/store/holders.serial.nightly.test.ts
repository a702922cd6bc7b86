// An open client keeps its process alive until close(), whether or not it is connected.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { startEmbedded } from '@coppice/embedded'
import { expect, test } from 'vitest'

const VKV = new URL('../../../packages/vkv/src/index.ts', import.meta.url).href

// The timer does not keep the process alive, so it fires only if the client does.
const holder = (url: string, call: string): string => `
  const { connect } = await import(${JSON.stringify(VKV)})
  const db = await connect(${JSON.stringify(url)})
  const held = await ${call}
  process.stdin.resume().on('end', () => setTimeout(() => {
    console.log(held.signal.aborted ? 'lost' : 'still holds')
    db.close()
  }, 3_000).unref())
  console.log('holds')`

test.concurrent.for([`db.lock('l', { ttl: '1h' })`, `db.elect('e', { ttl: '1h' })`, `db.session({ ttl: '1h' })`])(
  'a process that has called %s survives an outage, and exits after close',
  async (call, { onTestFinished }) => {
    const cluster = await startEmbedded({ listen: true, replicas: 1 })
    onTestFinished(() => cluster.close())
    const child = spawn(process.execPath, ['--input-type=module', '-e', holder(cluster.url, call)], {
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    onTestFinished(() => void child.kill())
    const exited = once(child, 'exit')
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
    expect((await lines.next()).value).toBe('holds')
    await cluster.close()
    child.stdin.end()
    expect((await lines.next()).value).toBe('still holds')
    expect(await exited).toEqual([0, null])
  },
)
