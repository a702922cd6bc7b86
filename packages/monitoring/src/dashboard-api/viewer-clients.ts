// The clients through which a replica makes the changes that viewers of the dashboard request. All requests with the
// same credentials share one, because each new client connects to every server and opens a session in the group.
import { needsNewConnection } from '@coppice/protocol'
import { clearTimeout, setTimeout, type Timer } from '@coppice/runtime'
import { HttpError, type CallerCredentials } from '@coppice/runtime/server'
import { isServer } from '@coppice/runtime/internal/helpers'

/** A client is closed when its last request began this long ago. Every request times out much sooner. */
const IDLE_MS = 5 * 60_000
const MAX_CLIENTS = 256

/** One client for each token that is in use. */
export class ViewerClients<Client extends { close(): Promise<void> }> {
  readonly #open = new Map<string, { readonly client: Client; readonly timer: Timer }>()

  /** Runs `work` with the caller's client, which `open` creates if there is none. */
  async use<T>(who: CallerCredentials, open: () => Client, work: (client: Client) => Promise<T>): Promise<T> {
    const key = `${isServer(who)} ${who.token}`
    const known = this.#open.get(key)
    if (known === undefined && this.#open.size >= MAX_CLIENTS)
      throw new HttpError(429, `${MAX_CLIENTS} other tokens are making changes on the dashboard; try again later`)
    const client = known?.client ?? open()
    clearTimeout(known?.timer)
    this.#open.set(key, { client, timer: setTimeout(() => void this.#close(key), IDLE_MS).unref() })
    try {
      return await work(client)
    } catch (error) {
      if (needsNewConnection(error) && this.#open.get(key)?.client === client) await this.#close(key)
      throw error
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
