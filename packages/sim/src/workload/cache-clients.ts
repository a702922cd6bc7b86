// Processes that read through the client cache (PROTOCOL 9) while they and others write the same keys. Their reads go
// into the history, and must be linearizable like all others.
import { type Cache, Db } from '@coppice/vkv/core'
import type { ClientHost } from '../hosts/client-host.ts'
import { outcomeOf } from './calls.ts'
import type { ClientTasks } from './client-tasks.ts'

const CLIENTS = 3
const KEYS = 2

export class CacheClients {
  readonly #tasks: ClientTasks
  #names = 0
  #values = 0
  /** The number of reads that were answered from the cache. */
  hits = 0

  constructor(tasks: ClientTasks) {
    this.#tasks = tasks
  }

  start(): void {
    for (let i = 0; i < CLIENTS; i++) this.#spawn()
  }

  #spawn(): void {
    const { host, clerk } = this.#tasks.connect(`cache${++this.#names}`)
    const { text } = this.#tasks.cluster
    const db = new Db(clerk, { text })
    // One client's cache has one entry fewer than there are keys, so it has to evict entries and return their leases.
    const cache = db.cached({ lease: 200, max: this.#names === 1 ? KEYS - 1 : KEYS })
    this.#tasks.run(host, async () => {
      while (!this.#tasks.stopping) {
        await this.#one(db, cache, host)
        // Occasionally the client crashes, or sleeps until its lease has expired.
        if (host.random.chance(0.01)) return this.#replace(host)
        if (host.random.chance(0.02)) host.pause(host.random.between(50, 800))
        await host.sleep(host.random.exponential(15))
      }
      await db.close()
    })
  }

  #replace(host: ClientHost): void {
    this.#tasks.kill(host)
    this.#spawn()
  }

  async #one(db: Db, cache: Cache, host: ClientHost): Promise<void> {
    const { history } = this.#tasks
    const { random } = host
    const key = `q${random.int(KEYS)}`
    if (random.chance(0.85)) {
      const call = history.begin(host.id, 'read', key, undefined)
      const { hits } = cache
      try {
        const value = await cache.get(key, { timeout: 4_000 })
        // Do not record a cache hit after a suspension that no clock revealed. The cached value may be stale, and
        // nothing is guaranteed for such a read.
        if (cache.hits === hits || !this.#tasks.cluster.deceives(host)) history.end(call, 'ok', value ?? null)
      } catch (error) {
        outcomeOf(error)
      }
      this.hits += cache.hits - hits
      return
    }
    const value = `v${++this.#values}`
    const call = history.begin(host.id, 'write', key, value)
    const writer = random.chance(0.5) ? cache : db.kv
    try {
      await writer.put(key, value, { timeout: 4_000 })
      history.end(call, 'ok', undefined)
    } catch (error) {
      if (outcomeOf(error) === 'not-applied') history.failed(call, 'not-applied')
    }
  }
}
