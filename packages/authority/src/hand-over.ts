// Replicates the CA to a config server. At startup, the server asks the other config servers for their copies of the CA
// and keeps the newest copy. The server retries until it has a CA.
import { clearTimeout, setTimeout, type Credentials, type Timer } from '@coppice/runtime'
import { askServer } from './ask.js'
import type { Authority } from './authority.js'
import type { AuthorityTexts } from './authority-texts.js'
import { exchangedSchema } from './messages.js'

/**
 * The retry interval, in ms. Retries are needed because the other config servers refuse a new config server until it
 * has been added to the cluster's configuration.
 */
const AGAIN_MS = 2_000

export class HandOver {
  readonly #authority: Authority
  readonly #credentials: Credentials
  readonly #configServers: () => readonly string[]
  #timer: Timer | undefined
  #closed = false

  constructor(authority: Authority, credentials: Credentials, configServers: () => readonly string[]) {
    this.#authority = authority
    this.#credentials = credentials
    this.#configServers = configServers
  }

  start(): void {
    void this.#askAll().finally(() => {
      if (this.#closed || this.#authority.ready) return
      this.#timer = setTimeout(() => this.start(), AGAIN_MS)
      this.#timer.unref()
    })
  }

  close(): void {
    this.#closed = true
    clearTimeout(this.#timer)
  }

  async #askAll(): Promise<void> {
    const answers = this.#configServers().map(async (address) => {
      const theirs = await exchange(address, this.#credentials, null)
      if (theirs !== null) await this.#authority.adopt(theirs)
    })
    // A server that is unreachable or refuses is asked again later.
    await Promise.allSettled(answers)
  }
}

/**
 * Offers a CA to a config server, which keeps the newer of that CA and its own. Returns the CA that the server has
 * afterwards. With `authority` null, only reads the server's CA.
 */
export async function exchange(
  address: string,
  credentials: Credentials,
  authority: AuthorityTexts | null,
): Promise<AuthorityTexts | null> {
  return (await askServer(address, { credentials }, '/authority', { authority }, exchangedSchema)).authority
}
