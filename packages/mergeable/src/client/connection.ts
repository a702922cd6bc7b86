// A workspace's connection to its store. The connection is opened on first use, so that an application can start
// offline. It is replaced if the cluster at the same address has been restored from a backup and has a new id.
import { closed, codeOf } from './copies-error.js'
import type { ClosableStore, MergeStore } from './merge-store.js'

/** A connected store, or a function that connects to one. */
export type StoreSource = MergeStore | (() => Promise<ClosableStore>)

export class Connection implements MergeStore {
  readonly kv: MergeStore['kv']
  readonly #connect: (() => Promise<ClosableStore>) | undefined
  /**
   * The connected store that the application passed in, until a new connection replaces it. The workspace never closes
   * this store.
   */
  #given: MergeStore | undefined
  #opened: Promise<ClosableStore> | undefined = undefined
  #isClosed = false
  /**
   * The number of times that the connection was replaced. Calls compare it, so that several calls that fail on the same
   * connection replace that connection only once.
   */
  generation = 0

  constructor(source: StoreSource) {
    this.#given = typeof source === 'function' ? undefined : source
    this.#connect = typeof source === 'function' ? source : source.reconnect?.bind(source)
    const use = <T>(call: (store: MergeStore) => Promise<T>): Promise<T> =>
      this.#given === undefined ? this.#open().then(call) : call(this.#given)
    this.kv = {
      merge: (edits, options) => use((store) => store.kv.merge(edits, options)),
      getMergeable: (key, options) => use((store) => store.kv.getMergeable(key, options)),
      bytes: {
        async *watch(key, options) {
          yield* await use(async (store) => store.kv.bytes.watch(key, options))
        },
      },
    }
  }

  /**
   * Handles a failed call, and replaces the connection if the cluster's id has changed. Returns true if the call can be
   * retried on a new connection. `generation` is the value that `this.generation` had when the call began.
   */
  async recover(error: unknown, generation: number): Promise<boolean> {
    if (this.#isClosed || this.#connect === undefined) return false
    if (generation !== this.generation) return ['WRONG_CLUSTER', 'CLOSED'].includes(codeOf(error))
    if (codeOf(error) !== 'WRONG_CLUSTER') return false
    this.generation++
    this.#given = undefined
    await this.#closeOpened()
    return true
  }

  close(): Promise<void> {
    this.#isClosed = true
    return this.#closeOpened()
  }

  async #closeOpened(): Promise<void> {
    const opened = this.#opened
    this.#opened = undefined
    // Ignore a failure to connect, which was already reported to the call that needed the connection.
    const store = await opened?.catch(() => undefined)
    await store?.close?.()
  }

  /** Returns the connection, and opens it on first use. If connecting fails, the next call tries again. */
  #open(): Promise<ClosableStore> {
    if (this.#isClosed) return Promise.reject(closed())
    if (this.#opened === undefined) {
      const opened = (this.#opened = this.#connect!())
      opened.catch(() => this.#opened === opened && (this.#opened = undefined))
    }
    return this.#opened
  }
}
