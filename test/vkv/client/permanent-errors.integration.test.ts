// A permanent error ends every long-lived thing of a connection at once, with that error.
import { startEmbedded, type EmbeddedCluster } from '@coppice/embedded'
import { connect, type Db } from '@coppice/vkv'
import { expect, onTestFinished, test } from 'vitest'
import { dialWs } from '../../../packages/runtime/src/network/websocket/ws-channel.ts'

async function started(options: { replicas: number; configServers: number }): Promise<EmbeddedCluster> {
  const cluster = await startEmbedded({ listen: true, ...options })
  onTestFinished(() => cluster.close())
  return cluster
}

function addressesOf({ clerk }: Db): Map<string, string> {
  const { servers, configServers } = clerk.configuration!
  return new Map([...servers, ...configServers].map(({ id, address }) => [id, address]))
}

/** Starts one of each long-lived thing. Returns the promises of the errors that end them. */
async function holdEverything(db: Db, other: Db): Promise<Record<string, Promise<unknown>>> {
  // No renewal falls into the test, so the errors must arrive without one.
  const ttl = '1h'
  const reasonOf = ({ signal }: { signal: AbortSignal }): Promise<unknown> =>
    new Promise((resolve) => signal.addEventListener('abort', () => resolve(signal.reason)))
  const endOf = async (items: AsyncIterable<unknown>): Promise<unknown> => {
    try {
      for await (const _ of items);
    } catch (error) {
      return error
    }
    return undefined
  }
  await other.lock('taken', { ttl })
  const waiter = db.lock('taken', { wait: ttl }).catch((error: unknown) => error)
  const [observer, watch] = [db.observe('leader'), db.kv.watch('')]
  await Promise.all([observer.next(), watch.ready])
  return {
    lock: reasonOf(await db.lock('lock', { ttl })),
    leadership: reasonOf(await db.elect('leader', { ttl })),
    session: reasonOf(await db.session({ ttl })),
    waiter,
    observer: endOf(observer),
    watch: endOf(watch),
  }
}

async function expectAllEnd(ends: Record<string, Promise<unknown>>, code: string): Promise<void> {
  for (const [name, end] of Object.entries(ends)) expect(await end, name).toMatchObject({ code })
}

test.each([
  ['atEveryAddress', { replicas: 1, configServers: 1 }],
  ['atSomeAddresses', { replicas: 3, configServers: 3 }],
])('another cluster (%s) ends everything with WRONG_CLUSTER', async (_, size) => {
  const [old, restored] = [await started(size), await started({ replicas: 1, configServers: 1 })]
  const redirects = new Map<string, string>()
  const db = await connect(old.url, {}, (address) => dialWs(redirects.get(address) ?? address))
  onTestFinished(() => db.close())
  const other = await connect(old.url)
  onTestFinished(() => other.close())
  const ends = await holdEverything(db, other)
  const [lock, session] = [await db.lock('released', { ttl: '1h' }), await db.session({ ttl: '1h' })]
  const cache = db.cached({ lease: '60s' })
  await cache.get('key')

  const from = addressesOf(db)
  for (const [id, address] of addressesOf(await restored.connect())) redirects.set(from.get(id)!, address)
  await old.close()

  await expectAllEnd(ends, 'WRONG_CLUSTER')
  await expect(cache.get('key')).rejects.toMatchObject({ code: 'WRONG_CLUSTER' })
  // Cleanup code, such as `await using`, does not hide the first error behind a second one.
  await Promise.all([lock.release(), session.close()])
})

test('closing the clerk ends everything with CLOSED', async () => {
  const cluster = await started({ replicas: 1, configServers: 1 })
  const db = await cluster.connect()
  const ends = await holdEverything(db, await cluster.connect())
  await db.clerk.close()
  await expectAllEnd(ends, 'CLOSED')
})
