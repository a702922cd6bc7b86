// Spreads what a cluster requires of the certificates of its users. Every server exchanges its copy with the config
// servers when it starts, and then hourly. A config server that learns of a change sends it to every server, until each
// has answered.
import type { ConfigState } from '@coppice/protocol'
import { backoffMs } from '@coppice/protocol'
import type { TrustSource } from '@coppice/protocol/internal/helpers'
import { clearTimeout, setTimeout, type Credentials, type Timer } from '@coppice/runtime'
import { questionOf, tokenlessRouter, type OnRequest } from '@coppice/runtime/server'
import type { ChangingClientTrust, ClientTrust } from '@coppice/runtime/server'
import * as z from 'zod'
import { askServer, isUnanswered } from '../ask.ts'
import {
  changedTrust,
  currentTrust,
  flagWarnings,
  followFlags,
  readClientTrust,
  storeClientTrust,
  trustItemsSchema,
  trustSources,
  withdrawForFormer,
} from './client-trust.ts'
import type { TrustItems, TrustPart } from './client-trust.ts'
import { mergedNames } from './names.ts'
import type { ClusterClient } from '../ports.ts'

/** The receiver merges the items into its copy, applies them to its connections, and returns its copy. */
const messageSchema = z.object({ items: trustItemsSchema })
/** An operator may name a bundle of all public CAs. */
const MAX_MESSAGE_BYTES = 4 * 2 ** 20

const FIRST_RETRY_MS = 1_000
const MAX_RETRY_MS = 30_000
const REPEAT_MS = 3_600_000

/** Returns the merged copies of the servers that have answered, and the error of each other one by its address. */
async function exchange(addresses: readonly string[], credentials: Credentials, items: TrustItems) {
  const errors = new Map<string, string>()
  const ask = async (address: string) =>
    messageSchema.parse(await askServer(address, { credentials }, '/client-trust', { items }))
  // A server that learns of a dropped CA from another one aborts the handshakes in progress, so it is asked again.
  const askTwice = (address: string) =>
    ask(address).catch((error: Error) => (isUnanswered(error) ? ask(address) : Promise.reject(error)))
  const copies = await Promise.all(
    addresses.map((address) =>
      askTwice(address).then(
        (answer) => answer.items,
        ({ message }: Error) => (errors.set(address, message), []),
      ),
    ),
  )
  return { items: mergedNames(items, ...copies), errors }
}

function addressesIn({ configServers, servers }: ConfigState): string[] {
  return [...configServers, ...servers].map(({ address }) => address)
}

/**
 * Changes the trust at every server, and returns it. `change` gets the present trust, and returns undefined to leave it.
 * `missing` has the errors of the servers that do not enforce the result yet.
 */
export async function changeClientTrust(
  credentials: Credentials,
  state: ConfigState,
  change: (trust: ClientTrust) => { readonly add: TrustPart; readonly remove: TrustPart } | undefined,
): Promise<ClientTrust & { readonly missing: readonly string[] }> {
  const addresses = addressesIn(state)
  const known = await exchange(addresses, credentials, [])
  if (known.errors.size === addresses.length)
    throw new Error(`no server has answered: ${[...known.errors.values()].join('; ')}`)
  const wanted = change(currentTrust(known.items))
  if (wanted === undefined) return { ...currentTrust(known.items), missing: [] }
  const { items, errors } = await exchange(addresses, credentials, changedTrust(known.items, wanted.add, wanted.remove))
  return { ...currentTrust(items), missing: [...errors.values()] }
}

/** The options of `SharedClientTrust`. */
export interface ClientTrustOptions {
  readonly dataDir: string
  readonly credentials: Credentials
  readonly cluster: ClusterClient
  readonly configServers: () => readonly string[]
  /** The server's own settings. */
  readonly flags: TrustPart
  readonly log: (message: string) => void
}

/** One server's copy of the trust. */
export class SharedClientTrust implements ChangingClientTrust {
  current: ClientTrust
  sources: readonly TrustSource[]
  readonly #options: ClientTrustOptions
  readonly #listeners = new Set<() => void>()
  #items: TrustItems
  /** The items that this server's flags no longer name, until they have been withdrawn for former replicas too. */
  #withdrawn: readonly string[] = []
  /** The addresses of the servers that are known to have all of `#items`. */
  #informed = new Set<string>()
  #timer: Timer | undefined
  #failedRounds = 0
  #isClosed = false

  constructor(options: ClientTrustOptions) {
    this.#options = options
    this.#items = this.#withFlags(readClientTrust(options.dataDir))
    this.current = currentTrust(this.#items)
    this.sources = trustSources(this.#items)
    for (const warning of flagWarnings(this.#items, options.flags, this.#withdrawn)) options.log(warning)
  }

  onChange(run: () => void): () => void {
    this.#listeners.add(run)
    return () => this.#listeners.delete(run)
  }

  readonly requests: OnRequest = tokenlessRouter({
    '/client-trust': async (asked) => {
      this.#merge((await questionOf(asked, messageSchema, MAX_MESSAGE_BYTES)).items)
      return { items: this.#items }
    },
  })

  /** Call this once the server listens. */
  start(): void {
    try {
      storeClientTrust(this.#options.dataDir, this.#items)
    } catch (error) {
      // A restart must work on a full disk, and each round tries again.
      this.#options.log(`the CAs of users cannot be stored: ${(error as Error).message}`)
    }
    this.#schedule(0)
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
  }

  #withFlags(known: TrustItems): TrustItems {
    const { credentials, flags } = this.#options
    if (credentials.name.role !== 'replica') return known
    const { items, withdrawn } = followFlags(known, credentials.name.id, flags)
    this.#withdrawn = [...this.#withdrawn, ...withdrawn]
    return items
  }

  #merge(items: TrustItems): void {
    const merged = this.#withFlags(mergedNames(this.#items, items))
    // The change takes effect first, so that a full disk does not keep a CA trusted.
    if (JSON.stringify(merged) !== JSON.stringify(this.#items)) this.#apply(merged)
    storeClientTrust(this.#options.dataDir, merged)
  }

  #apply(merged: TrustItems): void {
    this.#items = merged
    this.current = currentTrust(merged)
    this.sources = trustSources(merged)
    for (const run of [...this.#listeners]) run()
    this.#informed = new Set()
    this.#failedRounds = 0
    this.#schedule(0)
  }

  #schedule(ms: number): void {
    clearTimeout(this.#timer)
    if (!this.#isClosed) this.#timer = setTimeout(() => void this.#round(), ms).unref()
  }

  async #round(): Promise<void> {
    const informed = this.#informed
    const isComplete = await this.#inform(informed).catch(({ message }: Error) => {
      if (!this.#isClosed) this.#options.log(`the CAs of users cannot be updated: ${message}`)
      return false
    })
    // A change has begun another round.
    if (informed !== this.#informed) return
    if (isComplete) this.#informed = new Set()
    this.#schedule(isComplete ? REPEAT_MS : backoffMs(this.#failedRounds, FIRST_RETRY_MS, MAX_RETRY_MS))
    this.#failedRounds = isComplete ? 0 : this.#failedRounds + 1
  }

  /** Returns whether all servers that this one has to inform have answered. */
  async #inform(informed: Set<string>): Promise<boolean> {
    const { credentials, cluster, configServers } = this.#options
    const informsAll = credentials.name.role === 'config' && this.#items.length > 0
    // Without a quorum, the list of servers is not known yet, and the next round asks again.
    const view = informsAll || this.#withdrawn.length > 0 ? await cluster.getGroup().catch(() => undefined) : undefined
    if (this.#isClosed) return false
    const addresses = (view === undefined || !informsAll ? configServers() : addressesIn(view.state)).filter(
      (each) => !informed.has(each),
    )
    const { items, errors } = await exchange(addresses, credentials, this.#items)
    if (this.#isClosed) return false
    for (const address of addresses) if (!errors.has(address)) informed.add(address)
    this.#merge(items)
    if (view !== undefined && this.#withdrawn.length > 0) {
      const present = view.state.servers.map(({ id }) => id)
      this.#merge(withdrawForFormer(this.#items, this.#withdrawn, present))
      this.#withdrawn = []
    }
    return errors.size === 0 && this.#withdrawn.length === 0 && (view !== undefined || !informsAll)
  }
}
