// The interface that working copies need from a store. The `Db` of @coppice/vkv implements it.
import type { Duration } from '@coppice/protocol/internal/calls'
import type { ChangesSince, MergeAnswer, MergeEdit, SinceOptions } from '../../operation.ts'

/** Options of one call of a copy, a workspace or a store. */
export interface CallOptions {
  /** Ends the call, which then rejects with the code ABORTED. */
  readonly signal?: CallSignal | undefined
  /**
   * The timeout of the whole call, including connecting and waiting for earlier calls of the workspace. Without
   * it, each request to the store has the timeout of the connection.
   */
  readonly timeout?: Duration | undefined
}

/** Options of one merge. */
export interface MergeOptions extends CallOptions {
  /**
   * The store applies a request with this key once, and gives every retry the same answer. A rejection is repeated too,
   * so a delayed duplicate of a rejected request changes nothing.
   */
  readonly idempotencyKey?: string | undefined
  /** False if the merge need not wait for, or hold up, the other writes of the connection. */
  readonly ordered?: boolean | undefined
}

/** The part of a store that working copies use. */
export interface MergeStore {
  readonly kv: {
    /** Applies all edits atomically, in one log entry, or applies none. */
    merge(edits: readonly MergeEdit[], options?: MergeOptions): Promise<readonly MergeAnswer[]>
    /**
     * Returns a mergeable value, or undefined if the key is missing. It rejects with the code CONFLICT if
     * the key has an ordinary value. A store can ignore `since` and always return the whole value.
     */
    getMergeable(key: string, options: CallOptions & SinceOptions): Promise<ChangesSince>
    readonly bytes: {
      /** Reports every change of this key, and a `sync` event when the watch has caught up. No values are needed. */
      watch(
        key: string,
        options: { readonly exact: true; readonly withoutValues?: true; readonly signal?: CallSignal | undefined },
      ): AsyncIterable<StoreEvent>
    }
  }
  /** `draining` ends the `live` loops of the copies. */
  readonly state?: string
  /** Calls `listener` with each new state. Returns a function that ends the calls. */
  onState?(listener: (state: string) => void): () => void
  /** Makes a drain of the store wait for `work`. */
  waitUntil?(work: Promise<void>): unknown
  /** Opens another connection to the same address. A workspace calls it after the cluster was restored. */
  readonly reconnect?: (() => Promise<ClosableStore>) | undefined
}

/** A store that can be closed. */
export interface ClosableStore extends MergeStore {
  close?(): Promise<void>
}

/** An event of a watch. `version` is the version of the change. */
export interface StoreEvent {
  readonly type: 'put' | 'delete' | 'expire' | 'sync'
  readonly version?: number
}

/** The part of an AbortSignal that working copies use. */
export interface CallSignal {
  readonly aborted: boolean
  readonly reason?: unknown
  addEventListener(type: 'abort', listener: () => void, options?: { once?: boolean }): void
  removeEventListener(type: 'abort', listener: () => void): void
}
