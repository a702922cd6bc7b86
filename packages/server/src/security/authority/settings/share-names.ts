// Spreads the additional names of certificates. The command sends a change to every server. A server that has missed it
// learns of it from the config servers when it starts, or within an hour.
import { backoffMs } from '@coppice/protocol'
import { clearTimeout, setTimeout, type Credentials, type Timer } from '@coppice/runtime'
import * as z from 'zod'
import { askServer } from '../ask.ts'
import { changedNames, currentNames, mergedNames, namesSchema, readNames, storeNames, type Names } from './names.ts'

/** The receiver merges the names into its copy, renews its certificate if necessary, and returns its copy. */
export const namesMessageSchema = z.object({ names: namesSchema })

const FIRST_RETRY_MS = 1_000
const MAX_RETRY_MS = 60_000
const REPEAT_MS = 3_600_000

/** Returns the merged copies of the servers that have answered, and the errors of the others. */
async function exchange(
  addresses: readonly string[],
  credentials: Credentials,
  names: Names,
): Promise<{ names: Names; errors: string[] }> {
  const answers = await Promise.allSettled(
    addresses.map(async (address) =>
      namesMessageSchema.parse(await askServer(address, { credentials }, '/certificate-names', { names })),
    ),
  )
  return {
    names: mergedNames(names, ...answers.map((each) => (each.status === 'fulfilled' ? each.value.names : []))),
    errors: answers.flatMap((each) => (each.status === 'rejected' ? (each.reason as Error).message : [])),
  }
}

/**
 * Adds and removes names, and returns the current ones. `missing` has the errors of the servers that do not present them
 * yet. Throws a RangeError for an invalid change.
 */
export async function changeNames(
  credentials: Credentials,
  addresses: { readonly configServers: readonly string[]; readonly replicas: readonly string[] },
  { add = [], remove = [] }: { readonly add?: readonly string[]; readonly remove?: readonly string[] },
): Promise<{ readonly names: readonly string[]; readonly missing: readonly string[] }> {
  const { configServers, replicas } = addresses
  const known = await exchange(configServers, credentials, [])
  if (known.errors.length === configServers.length)
    throw new Error(`no config server has answered; this needs the cluster's own CA: ${known.errors.join('; ')}`)
  const names = changedNames(known.names, add, remove)
  const missing: string[] = []
  // The config servers go first, because they issue the certificates of the replicas.
  if (add.length + remove.length > 0)
    for (const some of [configServers, replicas]) missing.push(...(await exchange(some, credentials, names)).errors)
  return { names: currentNames(names), missing }
}

interface NamesOptions {
  readonly dataDir: string
  readonly credentials: Credentials
  readonly configServers: () => readonly string[]
  readonly addNames?: readonly string[] | undefined
  readonly log: (message: string) => void
}

/** One server's copy of the names. */
export class SharedNames {
  readonly #options: NamesOptions
  #names: Names
  #toAdd: readonly string[]
  #timer: Timer | undefined
  #isClosed = false

  constructor(options: NamesOptions) {
    this.#options = options
    this.#names = readNames(options.dataDir)
    this.#toAdd = options.addNames ?? []
  }

  get names(): Names {
    return this.#names
  }

  merge(names: Names): void {
    this.#names = storeNames(this.#options.dataDir, names)
  }

  /** Exchanges the names with the config servers from now on, and sooner after a failure. Calls `onRound` each time. */
  async catchUp(onRound: () => void, round = 0): Promise<void> {
    const isComplete = await this.#exchange().catch(({ message }: Error) => {
      this.#options.log(`the additional names of the certificate cannot be updated: ${message}`)
      return false
    })
    if (this.#isClosed) return
    onRound()
    clearTimeout(this.#timer)
    const again = (): void => void this.catchUp(onRound, round + 1)
    this.#timer = setTimeout(again, isComplete ? REPEAT_MS : backoffMs(round, FIRST_RETRY_MS, MAX_RETRY_MS)).unref()
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
  }

  async #exchange(): Promise<boolean> {
    const addresses = this.#options.configServers()
    const { names, errors } = await exchange(addresses, this.#options.credentials, this.#names)
    if (this.#isClosed || errors.length === addresses.length) return false
    this.merge(names)
    const toAdd = this.#toAdd
    if (toAdd.length === 0) return errors.length === 0
    // The server's own names are added only now, so that they outrank a removal that it has missed.
    this.#toAdd = []
    this.merge(changedNames(this.#names, toAdd))
    return this.#exchange()
  }
}
