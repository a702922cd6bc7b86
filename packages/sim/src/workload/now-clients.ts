// Processes that start a watch at the current position. The watch must report the writes that its own process makes
// after the `watch` call. It must also report all writes that any client makes after the watch is ready. Writes that
// were acknowledged before the call must not be reported.
import { Clerk } from '@coppice/clerk/core'
import type { Index } from '@coppice/protocol'
import { Db, type Watch } from '@coppice/vkv/core'
import type { ClientHost } from '../hosts/client-host.ts'
import { check } from '../kernel/violation.ts'
import { outcomeOf } from './calls.ts'
import type { ClientTasks } from './client-tasks.ts'

/** A write that was acknowledged. */
interface Written {
  readonly key: string
  readonly version: Index
}

export class NowClients {
  readonly #tasks: ClientTasks
  #topics = 0
  /** The number of watches that reported everything that they had to. */
  complete = 0

  constructor(tasks: ClientTasks) {
    this.#tasks = tasks
  }

  start(): void {
    const { host } = this.#tasks.connect('now')
    this.#tasks.run(host, async () => {
      let own = this.open(host)
      const other = this.open(host)
      while (!this.#tasks.stopping) {
        try {
          await this.round(own, other)
        } catch (error) {
          outcomeOf(error)
        }
        await host.sleep(host.random.exponential(80))
        if (host.random.chance(0.7)) continue
        // Continue with a client that has not seen any index yet.
        await own.close()
        own = this.open(host)
      }
      await own.close()
      await other.close()
    })
  }

  open(host: ClientHost): Db {
    const { cluster } = this.#tasks
    const clerk = new Clerk({ configServers: cluster.configs.map((c) => c.address), timeoutMs: 4_000 }, host.ports)
    return new Db(clerk, { text: cluster.text })
  }

  /**
   * Tests one watch. The client `own` starts the watch and writes at once. The client `other` writes both before the
   * watch is requested and after the watch has started.
   */
  async round(own: Db, other: Db): Promise<void> {
    const topic = `now/${++this.#topics}/`
    const before = await this.#put(other, `${topic}before`)
    const watch = own.kv.watch(topic)
    const mine = this.#put(own, `${topic}own`)
    try {
      await watch.ready
      const wanted = [await mine, await this.#put(other, `${topic}after`)].filter((w) => w !== undefined)
      await this.#readAll(watch, wanted, before)
    } finally {
      await watch.return()
      await mine
    }
  }

  async #readAll(watch: Watch<string, string>, wanted: Written[], before: Written | undefined): Promise<void> {
    const left = new Set(wanted.map(({ key }) => key))
    while (left.size > 0) {
      const { value: event } = await watch.next()
      if (event === undefined) return
      if (event.type !== 'sync') {
        left.delete(event.key)
        check(event.key !== before?.key, 'watch', () => `${event.key} was acknowledged before its watcher asked for it`)
      }
      const missed = wanted.find(({ key, version }) => left.has(key) && version < event.next)
      check(
        missed === undefined,
        'watch',
        () => `a watcher at ${event.next} was not told of ${missed?.key} at ${missed?.version}`,
      )
    }
    this.complete++
  }

  /** Returns undefined if the outcome is unknown. */
  async #put(db: Db, key: string): Promise<Written | undefined> {
    try {
      const { version } = await db.kv.put(key, 'v')
      return { key, version }
    } catch (error) {
      outcomeOf(error)
      return undefined
    }
  }
}
