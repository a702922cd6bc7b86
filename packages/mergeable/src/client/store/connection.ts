// A workspace's connection to its store. The connection is opened on first use, so that an application can start
// offline. It is replaced if the cluster at the same address has been restored from a backup and has a new id.
import type { ChangesSince, MergeAnswer, MergeEdit, SinceOptions } from '../../operation.ts'
import { closed, codeOf } from '../copies-error.ts'
import type { Call } from './call.ts'
import type { ClosableStore, MergeStore, StoreEvent } from './merge-store.ts'

/** A connected store, or a function that connects to one. */
export type StoreSource = MergeStore | (() => Promise<ClosableStore>)

export class Connection {
  readonly #connect: (() => Promise<ClosableStore>) | undefined
  /**
   * The connected store that the application passed in, until a new connection replaces it. The workspace never closes
   * this store.
   */
  #given: MergeStore | undefined
  #opened: Promise<ClosableStore> | undefined = undefined
  /** The same promise as `#opened`, once that has resolved. */
  #connected: Promise<ClosableStore> | undefined = undefined
  #isClosed = false
  /**
   * The number of times that the connection was replaced. Calls compare it, so that several calls that fail on the same
   * connection replace that connection only once.
   */
  generation = 0

  constructor(source: StoreSource) {
    this.#given = typeof source === 'function' ? undefined : source
    this.#connect = typeof source === 'function' ? source : source.reconnect?.bind(source)
  }

  async merge(edits: readonly MergeEdit[], idempotencyKey: string, call: Call): Promise<readonly MergeAnswer[]> {
    const { kv } = this.#given ?? (await call.within('connecting', this.#open()))
    return kv.merge(edits, { ...call.remaining('preparing a merge'), idempotencyKey, ordered: false })
  }

  async getMergeable(key: string, since: SinceOptions, call: Call): Promise<ChangesSince> {
    const { kv } = this.#given ?? (await call.within('connecting', this.#open()))
    return kv.getMergeable(key, { ...call.remaining('preparing a read'), ...since })
  }

  async watch(key: string, call: Call): Promise<AsyncIterable<StoreEvent>> {
    const { kv } = this.#given ?? (await call.within('connecting', this.#open()))
    return kv.bytes.watch(key, { exact: true, withoutValues: true, signal: call.signal })
  }

  /** Calls `stop` once the application's store is draining. Returns a function that cancels the call. */
  onDrain(stop: () => void): () => void {
    if (this.#given?.state === 'draining') stop()
    return this.#given?.onState?.((state) => state === 'draining' && stop()) ?? (() => undefined)
  }

  /** Makes a drain of the application's store wait until the returned function is called. */
  joinDrain(): () => void {
    let leave = (): void => undefined
    this.#given?.waitUntil?.(new Promise((resolve) => (leave = resolve)))
    return leave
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
    const closing = opened?.then((store) => store.close?.())
    if (opened === this.#connected) return closing
    // The calls that waited for this connection have ended, so nothing waits for it or receives its failure.
    closing?.catch(() => undefined)
  }

  /** Returns the connection, and opens it on first use. If connecting fails, the next call tries again. */
  #open(): Promise<ClosableStore> {
    if (this.#isClosed) return Promise.reject(closed())
    if (this.#opened === undefined) {
      const opened = (this.#opened = this.#connect!())
      opened.then(
        () => void (this.#opened === opened && (this.#connected = opened)),
        () => this.#opened === opened && (this.#opened = undefined),
      )
    }
    return this.#opened
  }
}
