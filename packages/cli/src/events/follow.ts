// Follows the events of a cluster, with one reader per server (including servers that join later), and merges them in
// time order.
import { setTimeout as pause } from 'node:timers/promises'
import type { HttpWay } from '@coppice/server/internal/base'
import type { KnownServer } from '../inspection/known-servers.ts'
import { ServerEvents, type SeenEvent } from './server-events.ts'

/**
 * How long an event is buffered before it is shown, in ms, so that earlier events from other servers can still be
 * sorted before it.
 */
const HOLD_MS = 250
const AGAIN_MS = 1_000
/** The interval at which the list of servers is refreshed. */
const LOOK_MS = 5_000

/** How the events of a cluster are read. */
export interface FollowOptions {
  readonly way: HttpWay
  readonly show: (event: SeenEvent) => void
  /** Receives messages other than events, such as that a server does not respond. */
  readonly note: (line: string) => void
}

/** Sorts events, oldest first. */
export function inOrder(events: readonly SeenEvent[]): SeenEvent[] {
  return events.toSorted((a, b) => a.atMs - b.atMs)
}

export class Follower {
  readonly #options: FollowOptions
  readonly #readerByAddress = new Map<string, ServerEvents>()
  #held: SeenEvent[] = []
  #isHolding = false

  constructor(options: FollowOptions) {
    this.#options = options
  }

  /** Returns the retained events of all servers in time order, and the errors of the servers that did not respond. */
  async readAll(
    servers: readonly KnownServer[],
  ): Promise<{ events: SeenEvent[]; silent: { server: KnownServer; error: unknown }[] }> {
    const silent: { server: KnownServer; error: unknown }[] = []
    const responses = await Promise.all(
      servers.map((server) =>
        this.#readerOf(server)
          .next()
          .catch((error: unknown) => {
            silent.push({ server, error })
            return []
          }),
      ),
    )
    return { events: inOrder(responses.flat()), silent }
  }

  /** Runs until the process exits. `who` returns the current servers. */
  async follow(known: readonly KnownServer[], who: () => Promise<readonly KnownServer[]>): Promise<never> {
    const followed = new Set<string>()
    for (let servers = known; ; servers = await who().catch(() => servers)) {
      for (const server of servers) {
        if (followed.has(server.address)) continue
        followed.add(server.address)
        void this.#followOne(server)
      }
      await pause(LOOK_MS)
    }
  }

  async #followOne(server: KnownServer): Promise<never> {
    const reader = this.#readerOf(server)
    let problem = ''
    for (let wait = false; ;) {
      try {
        this.#hold(await reader.next(wait))
        if (problem !== '') this.#options.note(`${server.id} answers again`)
        problem = ''
        wait = true
      } catch (error) {
        // Report only the first error. If the server is restarting, its own events will show that once it is back.
        const message = (error as Error).message
        if (problem === '') this.#options.note(`${server.id} at ${server.address} is not returning events: ${message}`)
        problem = message
        wait = false
        await pause(AGAIN_MS)
      }
    }
  }

  #readerOf(server: KnownServer): ServerEvents {
    return this.#readerByAddress.getOrInsertComputed(server.address, () => new ServerEvents(server, this.#options.way))
  }

  #hold(events: readonly SeenEvent[]): void {
    this.#held.push(...events)
    if (this.#isHolding || this.#held.length === 0) return
    this.#isHolding = true
    setTimeout(() => {
      this.#isHolding = false
      for (const event of inOrder(this.#held.splice(0))) this.#options.show(event)
    }, HOLD_MS)
  }
}
