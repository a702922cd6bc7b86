// The long timers of the gateway and of the certificates, which the tests make expire.
import { once } from 'node:events'
import { connect, constants } from 'node:http2'
import { promisify } from 'node:util'
import { Authority, changeNames } from '@coppice/server/authority'
import { startEmbedded } from '@coppice/embedded'
import { expect, onTestFinished, test, vi } from 'vitest'
import { encodeFrame } from '../../../packages/etcd-api/src/grpc/frames.ts'
import { PutRequest } from '../../../packages/etcd-api/src/schema/kv.ts'
import { equip, TestCluster } from '../../server/security/authority/kit.ts'

const pending = vi.hoisted(() => new Map<unknown, { readonly run: () => void; readonly delayMs: number }>())
vi.mock(import('../../../packages/runtime/src/process/time/timers.ts'), async (load) => {
  const real = await load()
  return {
    ...real,
    setTimeout: (run, delayMs) => {
      const timer = real.setTimeout(() => (pending.delete(timer), run()), delayMs)
      pending.set(timer, { run, delayMs })
      return timer
    },
    clearTimeout: (timer) => (pending.delete(timer), real.clearTimeout(timer)),
  } satisfies typeof real
})

const timersOf = (ms: number) => [...pending].flatMap(([timer, { delayMs }]) => (delayMs === ms ? [timer] : []))

/** Runs those of the timers that have not been cleared. */
function expire(timers: readonly unknown[]): void {
  for (const timer of timers) {
    clearTimeout(timer as NodeJS.Timeout)
    pending.get(timer)?.run()
    pending.delete(timer)
  }
}

test('a gRPC request that grows by less than 8 KiB in 30 seconds is reset, and a faster one beside it is served', async () => {
  const cluster = await startEmbedded({ listen: true, replicas: 1 })
  onTestFinished(() => cluster.close())
  const session = connect(`http://${(await cluster.connect()).clerk.configuration!.servers[0]!.address}`)
  onTestFinished(() => session.destroy())
  const put = encodeFrame(PutRequest, { key: Buffer.from('key'), value: Buffer.alloc(20_000) })
  const head = { ':method': 'POST', ':path': '/etcdserverpb.KV/Put', 'content-type': 'application/grpc' }
  const [slow, fast] = [session.request(head).resume(), session.request(head).resume()]
  const deliver = async (stream: typeof slow, start: number, end: number) => {
    await new Promise((done) => stream.write(put.subarray(start, end), done))
    await promisify((done) => session.ping(done))()
  }
  const unrelated = timersOf(30_000)
  for (const stream of [slow, fast]) await deliver(stream, 0, 100)
  const timers = timersOf(30_000).filter((timer) => !unrelated.includes(timer))
  await deliver(slow, 100, 100 + 8_191)
  await deliver(fast, 100, 100 + 8_192)
  expire(timers)
  await once(slow, 'close')
  expect(slow.rstCode).toBe(constants.NGHTTP2_CANCEL)
  const [trailers] = await once(fast.end(put.subarray(100 + 8_192)), 'trailers')
  expect(trailers['grpc-status']).toBe('0')
})

test('a running server that has missed a certificate name gets it after an hour, each time', async () => {
  const cluster = await TestCluster.start()
  const { credentials, dataDir } = cluster.configServers[0]!
  const replica = await cluster.run(await equip(await Authority.open(dataDir), { role: 'replica', id: 'r1' }))
  replica.kept.check()
  for (const name of ['first.test', 'second.test']) {
    await expect.poll(() => timersOf(3_600_000)).toHaveLength(1)
    await changeNames(credentials, { configServers: cluster.addresses, replicas: [] }, { add: [name] })
    expect(replica.credentials.hasName(name)).toBe(false)
    expire(timersOf(3_600_000))
    await expect.poll(() => replica.credentials.hasName(name)).toBe(true)
  }
})
