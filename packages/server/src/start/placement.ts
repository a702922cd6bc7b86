// placement.json in a replica's data directory: the config servers with which the replica was last started. A complete
// new list may mean that the directory is a clone whose original still runs (PROTOCOL M4).
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { bodyOf, isRelocation } from '@coppice/protocol'
import { replaceSecret, StartupError } from '@coppice/runtime/server'
import * as z from 'zod'
import { messageOf } from '../base/exit.ts'
import { serverNote } from '../base/server-note.ts'
import type { ConfigServerAddress, NamedServer } from './find-config-servers.ts'

const schema = z.object({
  given: z.array(z.string()),
  /** Set by a relocation, and cleared when the backup location has shown no sign of an original. */
  mayBeClone: z.boolean(),
  /** The backup location, its newest file of this replica, and when the replica began to watch it, in ms since 1970. */
  watched: z.object({ dir: z.string(), sequence: z.number(), sinceMs: z.number() }).optional(),
})
type State = z.infer<typeof schema>

export class Placement {
  readonly path: string
  state: State = { given: [], mayBeClone: false }
  readonly #given: string[]

  /** Throws a StartupError if the file is damaged. */
  constructor(dataDir: string, given: readonly ConfigServerAddress[]) {
    this.path = join(dataDir, 'placement.json')
    this.#given = given.map(({ address }) => address)
    if (!existsSync(this.path)) return
    const stored = bodyOf(schema, { body: readFileSync(this.path, 'utf8') })
    if (stored === undefined)
      throw new StartupError('STORE_UNUSABLE', `${this.path} is damaged. It holds no user data: rename it`)
    this.state = stored
  }

  /** Whether every address of the last start has been replaced. */
  get hasNewList(): boolean {
    const { length } = this.state.given
    return length > 0 && this.#given.length >= length && !this.#repeatsAddress
  }

  get #repeatsAddress(): boolean {
    return this.#given.some((address) => this.state.given.includes(address))
  }

  /**
   * Records this start, once the directory is locked. `found` are the given config servers with their ids. A list that
   * is outdated, or only spells the `stored` addresses differently, looks like a relocation, but was given before.
   */
  onOpened(stored: readonly NamedServer[], found: readonly NamedServer[]): void {
    const given = this.#given
    if (isRelocation(stored, found, {}) && !this.#repeatsAddress)
      this.update({ given, mayBeClone: true, watched: undefined })
    else if (given.join() !== this.state.given.join()) this.update({ given })
  }

  /** A failure to store the change is only reported, because a full disk must not keep a server from starting. */
  update(change: Partial<State>): void {
    this.state = { ...this.state, ...change }
    try {
      replaceSecret(this.path, `${JSON.stringify(this.state)}\n`)
    } catch (error) {
      serverNote(`cannot store ${this.path}: ${messageOf(error)}`)
    }
  }
}
