// The clients through which a replica makes the changes that viewers of the dashboard request. All requests with the
// same credentials share one, because each new client connects to every server and opens a session in the group.
import { needsNewConnection } from '@coppice/protocol'
import { clearTimeout, setTimeout, type Timer } from '@coppice/runtime'
import { HttpError, type CallerCredentials } from '@coppice/runtime/server'
import { isServer } from '@coppice/runtime/internal/helpers'

/**
 * A client is closed this long after its last request has ended. A burst of changes shares it, but it must not linger:
 * without a token, it would keep an operator from running `secure --enforce`.
 */
const IDLE_MS = 500
const MAX_CLIENTS = 256

interface Shared<Client> {
  readonly client: Client
  /** The number of requests that are using the client. */
  users: number
  /** Closes the client. It runs only while there are no users. */
  timer?: Timer
}

/** One client for each token that is in use. */
export class ViewerClients<Client extends { close(): Promise<void> }> {
  readonly #open = new Map<string, Shared<Client>>()

  /** Runs `work` with the caller's client, which `open` creates if there is none. */
  async use<T>(who: CallerCredentials, open: () => Client, work: (client: Client) => Promise<T>): Promise<T> {
    const key = `${isServer(who)} ${who.token}`
    if (!this.#open.has(key) && this.#open.size >= MAX_CLIENTS)
      throw new HttpError(429, `${MAX_CLIENTS} other tokens are making changes on the dashboard; try again later`)
    const shared = this.#open.get(key) ?? { client: open(), users: 0 }
    this.#open.set(key, shared)
    clearTimeout(shared.timer)
    shared.users++
    try {
      return await work(shared.client)
    } catch (error) {
      if (needsNewConnection(error) && this.#open.get(key) === shared) await this.#close(key)
      throw error
    } finally {
      if (--shared.users === 0 && this.#open.get(key) === shared)
        shared.timer = setTimeout(() => void this.#close(key), IDLE_MS).unref()
    }
  }

  async closeAll(): Promise<void> {
    await Promise.all([...this.#open.keys()].map((key) => this.#close(key)))
  }

  #close(key: string): Promise<void> {
    const { client, timer } = this.#open.get(key)!
    this.#open.delete(key)
    clearTimeout(timer)
    return client.close()
  }
}
