// Keeps the CA on the config servers that vote, and on no others. A server that starts or gets a vote asks the others for
// their copies of the CA, and keeps the newest. A server that loses its vote deletes its copy.
import { backoffMs } from '@coppice/protocol'
import { clearTimeout, setTimeout, type Credentials, type Timer } from '@coppice/runtime'
import { askServer } from '../ask.ts'
import type { Authority } from './authority.ts'
import type { AuthorityTexts } from './authority-texts.ts'
import { askToRenew } from '../issuing/renewal.ts'
import { newRequest } from '../x509/request.ts'

/** The interval at which the server checks whether it votes, in ms. A server that has nothing to do sends nothing. */
const LOOK_MS = 2_000
/** The longest pause between the attempts of a server that has a usable CA, in ms. */
const MAX_RETRY_MS = 30_000

interface HandOverOptions {
  readonly credentials: Credentials
  readonly configServers: () => readonly string[]
  readonly hasNoVote: () => boolean
  readonly log: (message: string) => void
}

export class HandOver {
  readonly #authority: Authority
  readonly #options: HandOverOptions
  /** The config servers at the start. This server may have replaced the only one that has the CA. */
  readonly #firstAddresses: readonly string[]
  /** Whether a majority of the voters has answered since this server started or got its vote. */
  #hasCompared = false
  #failures = 0
  #timer: Timer | undefined
  #closed = false

  constructor(authority: Authority, options: HandOverOptions) {
    this.#authority = authority
    this.#options = options
    this.#firstAddresses = options.configServers()
  }

  start(): void {
    void (this.#options.hasNoVote() ? this.#giveUp() : this.#catchUp()).then((isDone) => {
      if (this.#closed) return
      if (isDone || !this.#authority.ready) this.#failures = 0
      this.#timer = setTimeout(() => this.start(), backoffMs(this.#failures, LOOK_MS, MAX_RETRY_MS)).unref()
      if (!isDone) this.#failures++
    })
  }

  close(): void {
    this.#closed = true
    clearTimeout(this.#timer)
  }

  async #catchUp(): Promise<boolean> {
    if (this.#hasCompared && this.#authority.ready) return true
    const voters = this.#options.configServers()
    this.#hasCompared = 2 * (await this.#ask(voters)) > voters.length
    if (this.#hasCompared && !this.#authority.ready)
      await this.#ask(this.#firstAddresses.filter((address) => !voters.includes(address)))
    return this.#hasCompared
  }

  /** Returns the number of answers. A server that is unreachable, or does not know of this one's vote yet, gives none. */
  async #ask(addresses: readonly string[]): Promise<number> {
    const answers = addresses.map(async (address) => {
      const theirs = await exchange(address, this.#options.credentials, null)
      if (theirs !== null && !this.#closed) await this.#authority.adopt(theirs)
    })
    return (await Promise.allSettled(answers)).filter(({ status }) => status === 'fulfilled').length
  }

  async #giveUp(): Promise<boolean> {
    const { credentials, configServers, log } = this.#options
    this.#hasCompared = false
    try {
      await giveUpAuthority(this.#authority, credentials, configServers())
      return true
    } catch (error) {
      if (!this.#closed) log(`cannot delete the key of the CA yet: ${(error as Error).message}`)
      return false
    }
  }
}

/**
 * Deletes the CA of a config server that has no vote. It might be the last copy, so this rejects unless a voter shows that it
 * has the same CA or a newer one, by issuing a certificate.
 */
export async function giveUpAuthority(
  authority: Authority,
  credentials: Credentials,
  voters: readonly string[],
): Promise<void> {
  const { storedRank } = authority
  if (storedRank !== undefined) await askToRenew(credentials, voters, (await newRequest()).request, storedRank)
  authority.remove()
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
  return (await askServer(address, { credentials }, '/authority', { authority })).authority
}
