// Clients of several releases that share one queue. Each enqueues jobs and works on all of them, and every job must be
// completed exactly once.
import type { Db } from '@coppice/vkv'
import { expect } from 'vitest'
import { pause, until } from '../../kit/index.mjs'

/** The pause between two jobs of a client, in ms, which leaves CPU time for the servers. */
const PACE_MS = 250

/** `clients` has a connection for each name. */
export function startJobLoad(clients: Readonly<Record<string, Db>>) {
  const enqueued: string[] = []
  const workedOn = new Set<string>()
  let isStopping = false
  const running = Object.entries(clients).map(async ([name, db]) => {
    // The previous release's servers refuse a producer's `attempts`.
    const queue = db.queue<string>('shared')
    const worker = db.queue<string>('shared', { attempts: 100, backoff: 10 }).work(
      async ({ data, complete }) => {
        await complete(db.kv.txn().increment(`done/${data}`))
        workedOn.add(name)
      },
      { concurrency: 2 },
    )
    for (let n = 0; !isStopping; n++) {
      const id = `${name}/${n}`
      await queue.enqueue(id, { delay: n % 3 === 0 ? 2_000 : 0 })
      enqueued.push(id)
      await pause(PACE_MS)
    }
    return { db, queue, worker }
  })
  const all = Promise.all(running)
  all.catch(() => undefined)

  async function finish(): Promise<void> {
    isStopping = true
    const ended = await all
    const { db, queue } = ended[0]!
    const none = { ready: 0, delayed: 0, running: 0, dead: 0 }
    await until('an empty queue', async () => (expect(await queue.counts()).toEqual(none), true), 120_000)
    expect(ended.map(({ worker }) => worker.error).filter(Boolean)).toEqual([])
    await Promise.all(ended.map(({ worker }) => worker.close()))
    const done = await db.kv.getMany(enqueued.map((id) => `done/${id}`))
    expect(
      enqueued.filter((_, i) => done[i] !== '1'),
      'the jobs that were not completed once',
    ).toEqual([])
    expect(workedOn).toEqual(new Set(Object.keys(clients)))
  }
  return { finish }
}
