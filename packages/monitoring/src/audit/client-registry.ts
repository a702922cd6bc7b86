// Remembers which clients a server process has served: when each token was last used, and which CAs each client trusts.
// For a client connection, the registry is updated when the connection is first served and when it closes, never per
// request.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setNewest } from '@coppice/protocol'
import type { KnownClient, ReplyOf } from '@coppice/protocol/internal/routes'
import { monotonicMs, wallMs } from '@coppice/runtime'
import { replaceFile } from '@coppice/runtime/internal/files'
import { keyOfActor } from './audit-entry.ts'

const FILE = 'token-uses.json'
/** Token uses are saved at most this often, and at shutdown. */
const SAVE_EVERY_MS = 60_000
/**
 * The maximum number of remembered clients, and of remembered tokens. Beyond this number, the least recently seen are
 * forgotten.
 */
const MAX_REMEMBERED = 4_096

type Client = Pick<KnownClient, 'group' | 'actor' | 'trusts'>

export class ClientRegistry {
  readonly #path: string | undefined
  readonly #warn: (message: string) => void
  readonly #connected = new Map<Client, { readonly isFromServer: boolean }>()
  /** The most recent past connection of each combination of group, caller and host. */
  readonly #past = new Map<string, KnownClient>()
  /** The time of each token's last use. The map is loaded from its file when it is first needed. */
  #uses: Map<string, number> | undefined
  #saveAt = 0

  constructor(dataDir: string | undefined, warn: (message: string) => void) {
    this.#path = dataDir === undefined ? undefined : join(dataDir, FILE)
    this.#warn = warn
  }

  /**
   * Registers a connection that was served. Returns the function to call when it closes. A connection that a server has
   * opened for a caller trusts what that server trusts, so its caller is listed like an HTTP client.
   */
  connect(client: Client, isFromServer = false): () => void {
    this.#connected.set(client, { isFromServer })
    this.visit(client)
    return () => {
      this.#connected.delete(client)
      this.visit(client)
    }
  }

  /** Registers a request that was served just now. */
  visit(client: Client): void {
    const { group, actor } = client
    const lastSeenMs = wallMs()
    setNewest(this.#past, keyOf(client), { ...client, isConnected: false, lastSeenMs }, MAX_REMEMBERED)
    if (actor.fingerprint === undefined) return
    setNewest(this.#loadedUses, `${group} ${actor.fingerprint}`, lastSeenMs, MAX_REMEMBERED)
    if (monotonicMs() >= this.#saveAt) this.save()
  }

  /** The clients and token uses of one group, or of all. */
  knownIn(group: string | undefined): ReplyOf<'/clients'> {
    const lastSeenMs = wallMs()
    const connected = [...this.#connected].map(([client, { isFromServer }]) => ({
      ...client,
      isConnected: !isFromServer,
      lastSeenMs,
    }))
    const present = new Set(connected.map(keyOf))
    const past = [...this.#past].filter(([key]) => !present.has(key)).map(([, client]) => client)
    const clients = [...connected, ...past].filter((client) => group === undefined || client.group === group)
    const uses = Object.entries(this.#lastUses).filter(([key]) => group === undefined || key.startsWith(`${group} `))
    return { clients, lastUses: Object.fromEntries(uses) }
  }

  save(): void {
    if (this.#path === undefined || this.#uses === undefined || this.#uses.size === 0) return
    this.#saveAt = monotonicMs() + SAVE_EVERY_MS
    try {
      // This runs on a serving process's event loop, which a flush could block for seconds.
      replaceFile(this.#path, JSON.stringify(this.#lastUses), { mode: 0o600, isDurable: false })
    } catch (error) {
      this.#warn(`cannot save the last use of tokens in ${this.#path}: ${(error as Error).message}`)
    }
  }

  /** A token counts as in use for as long as one of its connections is open. */
  get #lastUses(): Record<string, number> {
    const uses = Object.fromEntries(this.#loadedUses)
    const now = wallMs()
    for (const { group, actor } of this.#connected.keys())
      if (actor.fingerprint !== undefined) uses[`${group} ${actor.fingerprint}`] = now
    return uses
  }

  get #loadedUses(): Map<string, number> {
    return (this.#uses ??= this.#load())
  }

  #load(): Map<string, number> {
    if (this.#path === undefined) return new Map()
    try {
      return new Map(Object.entries(JSON.parse(readFileSync(this.#path, 'utf8')) as Record<string, number>))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT')
        this.#warn(`cannot read the last use of tokens from ${this.#path}: ${(error as Error).message}`)
      return new Map()
    }
  }
}

function keyOf({ group, actor }: Client): string {
  return `${group} ${keyOfActor(actor)}`
}
