// Processes that close their connection while they hold a lock, wait for one, or have a session, a cache and a watch.
// The closing process must see all these resources end immediately. If the process could still reach the store, no
// other client may have to wait for a ttl to expire.
import { Clerk } from '@coppice/clerk/core'
import { CoppiceError } from '@coppice/protocol'
import { Db, type HeldLock, type Session } from '@coppice/vkv/core'
import type { ClientHost } from '../hosts/client-host.ts'
import { check } from '../kernel/violation.ts'
import { outcomeOf } from './calls.ts'
import type { ClientTasks } from './client-tasks.ts'

/** A ttl in ms that is far longer than a run, so that only a graceful close can release a lock or a session. */
const TTL_MS = 3_600_000
/** If a graceful close finished within this many ms, it must have released all the client's resources in the store. */
const NOTIFIED_MS = 800

/** The resources that a process holds when it closes. */
interface Held {
  lock: HeldLock | undefined
  session: Session | undefined
}

export class ClosingClients {
  readonly #tasks: ClientTasks
  #rounds = 0
  /** The number of graceful closes after which everything was found to be released. */
  complete = 0

  constructor(tasks: ClientTasks) {
    this.#tasks = tasks
  }

  start(): void {
    const { host } = this.#tasks.connect('closing')
    this.#tasks.run(host, async () => {
      const next = this.#open(host)
      while (!this.#tasks.stopping) {
        await this.#round(host, next)
        await host.sleep(host.random.exponential(150))
      }
      await next.close()
    })
  }

  #open(host: ClientHost): Db {
    const { cluster } = this.#tasks
    const clerk = new Clerk({ configServers: cluster.configs.map((c) => c.address), timeoutMs: 4_000 }, host.ports)
    return new Db(clerk, { text: cluster.text })
  }

  async #round(host: ClientHost, next: Db): Promise<void> {
    const name = `closing/${++this.#rounds}`
    const own = this.#open(host)
    const held: Held = { lock: undefined, session: undefined }
    const cache = own.cached({ lease: '60s' })
    const calls = [
      own.lock(name, { ttl: TTL_MS }).then((lock) => (held.lock = lock)),
      own.lock(name, { ttl: TTL_MS, timeout: TTL_MS }),
      own.session({ ttl: TTL_MS }).then(async (session) => {
        held.session = session
        await own.kv.put(`${name}/bound`, 'v', { session })
      }),
      cache.get(name),
      own.kv.watch(name).next(),
    ]
    const ended = Promise.allSettled(calls)
    await host.sleep(host.random.chance(0.3) ? host.random.between(0, 5) : host.random.exponential(60))
    // Use true time, because the clock of a host that slept may not show the sleep.
    const { kernel } = this.#tasks.cluster
    const begun = kernel.now
    const holdings = [held.lock, held.session].filter((one) => one !== undefined)
    // The client may already have given up a lock or a session because its host was suspended. Closing does not release
    // such a resource, which instead expires by its ttl.
    const isLost = holdings.some(({ valid }) => !valid)
    const closing = own.close()
    for (const { signal } of holdings)
      check(signal.aborted, 'close', () => `${name}: a signal is quiet though its connection is closed`)
    await closing
    const tookMs = kernel.now - begun
    for (const one of await ended) if (one.status === 'rejected') outcomeOf(one.reason)
    const late = await cache.get(name).catch((error: unknown) => error)
    check(
      late instanceof CoppiceError && late.code === 'CLOSED',
      'close',
      () => `${name}: a closed cache still answers`,
    )
    if (tookMs < NOTIFIED_MS && !isLost) await this.#findFree(name, next)
  }

  async #findFree(name: string, next: Db): Promise<void> {
    try {
      const bound = await next.kv.get(`${name}/bound`)
      check(bound === undefined, 'close', () => `${name}: a key has outlived its session's connection`)
      const lock = await next.lock(name, { wait: 0 })
      await lock.release()
      this.complete++
    } catch (error) {
      outcomeOf(error)
      const isBusy = error instanceof CoppiceError && error.code === 'LOCK_BUSY'
      check(!isBusy, 'close', () => `${name}: its lock is still held though its holder has said farewell`)
    }
  }
}
