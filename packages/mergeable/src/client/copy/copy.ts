// One working copy, as the application uses it.
import { CopiesError } from '../copies-error.ts'
import type { CopyEntry } from './copy-entry.ts'
import { appended, type CopyState, derived, isPlain, joinedHead, latestOf, plainHead } from './copy-state.ts'
import { CopyTexts } from '../text/copy-texts.ts'
import { guardedEdit } from './guarded-edit.ts'
import type { CallOptions, CallSignal } from '../store/merge-store.ts'
import type { SyncOutcome } from '../sync/outcomes.ts'
import { settled } from '../sync/rebase.ts'
import { resolved } from '../sync/resolution.ts'
import { baseOf } from './retype.ts'
import type { TextHandle } from '../text/text-handle.ts'
import type { WorkspaceState } from '../storage/workspace-state.ts'
import type { CopyPorts } from '../ports.ts'

/** The services that a copy needs from its workspace. */
export interface CopyHost {
  readonly state: WorkspaceState
  readonly ports: CopyPorts
  sync(all: readonly CopyEntry[], call: CallOptions): Promise<readonly SyncOutcome[]>
  pull(entry: CopyEntry, call: CallOptions): Promise<SyncOutcome>
  settle(entry: CopyEntry, belief: 'merged' | 'lost', call: CallOptions): Promise<void>
  live(entry: CopyEntry, signal: CallSignal | undefined): AsyncGenerator<unknown, void, undefined>
}

const internals = new WeakMap<object, { readonly entry: CopyEntry; readonly state: WorkspaceState }>()

/** Returns the internal record of `copy`. Throws INVALID_ARGUMENT if `copy` is not a copy of this workspace. */
export function entryOf(copy: unknown, state: WorkspaceState): CopyEntry {
  const found = typeof copy === 'object' && copy !== null ? internals.get(copy) : undefined
  if (found?.state === state) return found.entry
  throw new CopiesError('INVALID_ARGUMENT', 'the argument must be a copy that this workspace has opened')
}

/**
 * A value of the store that is edited locally, with or without a network. An edit is visible at once,
 * durable a few milliseconds later, and in the store after a sync.
 */
export class Copy<View = unknown, Draft = unknown> {
  readonly key: string
  readonly #host: CopyHost
  readonly #entry: CopyEntry
  readonly #texts: CopyTexts

  /**
   * Copies are created by `Workspace.open`.
   * @internal
   */
  constructor(host: CopyHost, entry: CopyEntry) {
    this.key = entry.kind.key
    this.#host = host
    this.#entry = entry
    this.#texts = new CopyTexts(host.state, entry, host.ports)
    internals.set(this, { entry, state: host.state })
  }

  /** The value with all local edits. Each read builds the view anew, so keep it in a variable if the value is large. */
  get view(): View {
    return this.#entry.type.view(latestOf(this.#entry.state).value) as View
  }

  /** Whether the copy has edits that the store is not known to have. */
  get isEdited(): boolean {
    return this.#entry.state.links.length > 0
  }

  /** Whether a restore has removed data from the store that this copy has. `sync` then returns `restored`. */
  get isRestored(): boolean {
    return this.#entry.state.base.isLost === true
  }

  /** Changes the copy. `change` must be synchronous and call the methods of the draft. If it throws, nothing has changed. */
  edit(change: (draft: Draft) => void): void {
    const { state } = this.#entry
    const next = this.#edited(state, change)
    if (next !== state) this.#texts.edited(next)
  }

  /**
   * Returns the `sharedText` at a path of field names, map keys, element ids, tuple positions and `'some'` for an option,
   * with change events, stable positions and undo. Without a path, the whole value must be a `sharedText`. Calls with
   * the same path return the same handle until it is closed.
   */
  text(...path: readonly (string | number)[]): TextHandle {
    return this.#texts.open(path)
  }

  /**
   * Reverts the latest unsent edit, and returns false if there is none. Edits that an earlier process made are reverted
   * together, as one edit. Transactions and data that `resolve` has recovered cannot be undone.
   */
  undo(): boolean {
    const { state } = this.#entry
    const last = state.links.at(-1)
    const isPinned = state.links.length === 1 && (state.sent ?? state.recovered) !== undefined
    if (last === undefined || !isPlain(last) || isPinned) return false
    this.#host.state.set(this.#entry, { ...state, links: state.links.slice(0, -1) })
    return true
  }

  /** Resolves when all edits so far are durable. */
  saved(): Promise<void> {
    return this.#host.state.saved()
  }

  /**
   * Merges the local edits into the store exactly once, however often the call is retried. If there are no edits, it
   * behaves like `pull`. If the store cannot be reached, it rejects with the store's error, and the edits stay in the
   * copy.
   */
  async sync(options: CallOptions = {}): Promise<SyncOutcome<View>> {
    const [outcome] = await this.#host.sync([this.#entry], options)
    return outcome as SyncOutcome<View>
  }

  /**
   * Fetches the changes that other clients have made, and reapplies the local edits on top of them. It sends no new
   * edits.
   */
  pull(options: CallOptions = {}): Promise<SyncOutcome<View>> {
    return this.#host.pull(this.#entry, options) as Promise<SyncOutcome<View>>
  }

  /**
   * Yields the current view, and then the new view after every change of the copy, whether an edit, a sync or anything
   * else has caused it. Changes that occur while the consumer is busy are reported together, by the newest view. It
   * pulls whenever the key changes in the store, continues through network failures, and also yields when `isRestored`
   * changes. It does not send edits; only `sync` does. It ends without an error when `signal` aborts, the
   * workspace is closed, or its `Db` is drained.
   */
  live(options: { readonly signal?: CallSignal | undefined } = {}): AsyncGenerator<View, void, undefined> {
    const views = this.#host.live(this.#entry, options.signal) as AsyncGenerator<View, void, undefined>
    // Not every browser makes generators disposable.
    return Object.assign(views, { [Symbol.asyncDispose]: async () => void (await views.return()) })
  }

  /**
   * Continues after a sync that could not merge, and then applies `change`. After the outcome `conflict`, the
   * conflicting regions take the store's value and all other edits stay. After `deleted`, the next sync creates the key
   * again. After `restored`, the next sync merges the data that the store has lost back into the store.
   *
   * After `restored`, the result is exactly the copy's value if nobody has written the key since the restore, and the
   * restored version is among the last 512 that the copy has seen. Otherwise data that only one side has is kept, the
   * newer `latest` wins, and a counter or a `text` keeps the store's value. `superseded` lists the differences.
   */
  resolve(change: (draft: Draft) => void = () => undefined): void {
    const entry = this.#idle('resolve')
    const { theirs } = entry
    if (theirs === undefined || (!theirs.isRestored && plainHead(entry.state) === undefined))
      throw new CopiesError('INVALID_ARGUMENT', `resolve: the last sync of ${this.key} found no conflict to resolve`)
    this.#host.state.set(entry, this.#edited(resolved(entry, theirs, this.#host.state.stamps), change))
    entry.theirs = undefined
  }

  /**
   * Drops the unsent edits that precede the first pending transaction. Transactions and later edits are kept. After the
   * outcome `restored`, it also drops the data that the store has lost.
   */
  discard(): void {
    const entry = this.#idle('discard')
    const state = joinedHead(entry.state)
    const taken = plainHead(state) === undefined ? 0 : 1
    const base = entry.theirs === undefined ? state.base : baseOf(entry, entry.theirs)
    this.#host.state.set(entry, {
      ...settled(entry.type, state, taken, base, this.#host.state.stamps),
      superseded: state.superseded,
    })
    entry.theirs = undefined
  }

  /**
   * Continues after the outcome `unknown`. Pass 'merged' to treat the request as done. Pass 'lost' to have its edits
   * sent again, which merges them twice if the store had already merged them. Check the store's value before you
   * choose.
   */
  settle(belief: 'merged' | 'lost', options: CallOptions = {}): Promise<void> {
    return this.#host.settle(this.#entry, belief, options)
  }

  #edited(state: CopyState, change: (draft: Draft) => void): CopyState {
    const { type } = this.#entry
    const before = latestOf(state)
    const link = derived(type, before, guardedEdit(this.#entry, before.value, this.#host.state.stamps, change))
    return link.weight === 0 ? state : appended(state, link)
  }

  #idle(method: string): CopyEntry {
    if (this.#entry.state.sent === undefined) return this.#entry
    throw new CopiesError('INVALID_ARGUMENT', `${method}: a request with edits of ${this.key} is in flight; sync first`)
  }
}
