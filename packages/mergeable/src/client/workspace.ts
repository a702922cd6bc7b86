// A workspace of working copies: values of a store that are edited locally, whether or not the store
// can be reached.
import type { Json } from '../elements/element.ts'
import type { MergeType, Stamps } from '../merge-type.ts'
import type { Migrate } from '../migration/migration.ts'
import { writerIdOf } from '../text/run-editor.ts'
import { Connection, type StoreSource } from './store/connection.ts'
import { closed, codeOf, CopiesError, refuseOptions } from './copies-error.ts'
import type { CopyEntry } from './copy/copy-entry.ts'
import { Copy, type CopyHost, entryOf } from './copy/copy.ts'
import { Call } from './store/call.ts'
import { guardedMigrate } from './copy/guarded-edit.ts'
import { MAX_EDITS_PER_REQUEST, MAX_VALUE_CHARS } from './limits.ts'
import { follow, StopSignal } from './copy/live.ts'
import type { CallOptions } from './store/merge-store.ts'
import type { SyncOutcome } from './sync/outcomes.ts'
import { type CopyPorts, inContext } from './ports.ts'
import { Puller } from './sync/puller.ts'
import { Reader } from './sync/reader.ts'
import { Sender } from './sync/sender.ts'
import { Syncing } from './sync/syncing.ts'
import { type OnConflict, Transactions, type Txn } from './sync/transactions.ts'
import { WorkspaceState } from './storage/workspace-state.ts'

/**
 * The length of the writer's name, which a register stores with each write. The name only breaks ties between equal
 * timestamps, so it can be short.
 */
const WRITER_CHARS = 3

/** Options of a workspace. */
export interface WorkspaceOptions {
  /** Compensates for a transaction that the store has rejected. Required if the application calls `txn`. */
  readonly onConflict?: OnConflict | undefined
  /**
   * Custom types that the workspace must know although the application does not pass them to `open`: the types of
   * copies that are synced without being opened, and types that only other versions of the application use.
   */
  readonly types?: readonly MergeType[] | undefined
}

/** Options of one copy. */
export interface CopyOptions<Draft = unknown> {
  /** The name of a rule of the store's servers, which can reject the merged value. */
  readonly accept?: string | undefined
  /**
   * The version of the type. Increase it for any change of the type other than adding, removing or reordering record
   * fields. Default 1.
   */
  readonly typeVersion?: number | undefined
  /**
   * Converts values of lower type versions, both in the workspace and in the store. The store's value is converted when
   * the first edit is synced. From then on, programs with a lower type version get the outcome `typeMismatch`.
   *
   * The function also runs on parts of the value, to find out where each new element came from, so it should not throw
   * when an entry is missing. Offline edits merge with these limits:
   * - An unsent edit of data that the function ignores is listed in `superseded`, with the reason `migrated`.
   * - An element loses its identity if it does not come from exactly one old element, or if its key is made from a
   *   position or an editable field. A concurrent edit is then superseded, a changed key leaves the element under both
   *   keys, and a removal can hit another element. To turn a `listOf` into a map, use its view's `ids` as the keys.
   * - If the function sorts elements into groups, let it create the empty groups too. Otherwise the removal of a
   *   group's last element deletes the group, and supersedes concurrent additions to it.
   * - If it rewrites a `sharedText` in which two devices have changed the same word, both versions can remain.
   */
  readonly migrate?: Migrate<Draft> | undefined
}

/** The working copies in one directory, or of one application in a browser. */
export class Workspace {
  readonly #state: WorkspaceState
  readonly #connection: Connection
  readonly #ports: CopyPorts
  readonly #syncing: Syncing
  readonly #txns: Transactions
  readonly #host: CopyHost
  readonly #copies = new Map<CopyEntry, Copy>()
  /** The promise of the last queued operation. Operations that use the store run one at a time. */
  #queue: Promise<unknown> = Promise.resolve()
  readonly #closing = new StopSignal()

  private constructor(source: StoreSource, ports: CopyPorts, state: WorkspaceState, options: WorkspaceOptions) {
    const { onConflict, types: _types, ...unknown } = options
    refuseOptions(unknown)
    if (onConflict && typeof onConflict !== 'function') throw invalidArgument('onConflict must be a function')
    const connection = (this.#connection = new Connection(
      typeof source === 'function' ? inContext(ports, source) : source,
    ))
    const reader = new Reader(connection, state)
    const puller = new Puller(state, reader)
    const sender = new Sender(connection, state, reader, ports)
    const txns = (this.#txns = new Transactions(
      state,
      reader,
      puller,
      ports,
      onConflict && inContext(ports, onConflict),
    ))
    const syncing = (this.#syncing = new Syncing(state, sender, puller, (...failed) => txns.rollBack(...failed)))
    const pull = (entry: CopyEntry, options: CallOptions) => this.#enqueue(options, (call) => syncing.pull(entry, call))
    this.#ports = ports
    this.#state = state
    this.#host = {
      state,
      ports,
      pull,
      sync: (all, options) =>
        this.#enqueue(options, async (call) => {
          const outcomes = syncing.report(await syncing.sync(all, call))
          return all.map((entry) => outcomes.get(entry)!)
        }),
      settle: (entry, belief, options) => this.#enqueue(options, (call) => syncing.settle(entry, belief, call)),
      live: (entry, signal) => follow({ state, connection, ports, closing: this.#closing, pull }, entry, signal),
    }
  }

  /** Opens the workspace in `ports.storage`. `openWorkspace` calls this with the storage of Node or of a browser. */
  static async open(store: StoreSource, ports: CopyPorts, options: WorkspaceOptions = {}): Promise<Workspace> {
    const name = ports.randomId()
    let tokens = 0
    const fresh = (): string => `${name}:${(++tokens).toString(36)}`
    const stamps: Stamps = { by: name.slice(0, WRITER_CHARS), fresh, freshWriter: () => writerIdOf(fresh()) }
    return new Workspace(store, ports, await WorkspaceState.open(ports, options.types ?? [], stamps), options)
  }

  /**
   * Returns the copy of a key. A new copy is empty until its first sync or pull. The record fields of `type` can differ
   * from those of the stored type. Stored fields that `type` lacks are kept but not shown.
   */
  async open<V, View, Draft>(
    key: string,
    type: MergeType<V, View, Draft>,
    { accept, typeVersion = 1, migrate, ...unknown }: CopyOptions<Draft> = {},
  ): Promise<Copy<View, Draft>> {
    refuseOptions(unknown)
    if (typeof key !== 'string' || key === '') throw invalidArgument('the key must be a string that is not empty')
    if (typeof type?.merge !== 'function') throw invalidArgument('the type must be a mergeable type, such as counter()')
    if (typeVersion >>> 0 !== typeVersion)
      throw invalidArgument(`typeVersion must be an integer from 0 to 2^32 - 1, not ${typeVersion}`)
    if (migrate !== undefined && typeof migrate !== 'function') throw invalidArgument('migrate must be a function')
    this.#checkOpen()
    const entry = await this.#state.openCopy(key, {
      type,
      typeVersion,
      accept,
      migrate: migrate && inContext(this.#ports, guardedMigrate(migrate as Migrate)),
    })
    let copy = this.#copies.get(entry)
    if (copy === undefined) this.#copies.set(entry, (copy = new Copy(this.#host, entry)))
    return copy as Copy<View, Draft>
  }

  /** The keys of all copies, open or not, that have unsent edits or superseded edits that no sync has reported. */
  get unsent(): readonly string[] {
    return this.#state.unsent
  }

  /**
   * Merges the edits of all `copies` atomically, or merges none, and returns their outcomes in the same order.
   *
   * Without a list, it first syncs all open copies together, in several requests if their edits do not fit into one. It
   * then syncs each remaining copy in `unsent` separately. The outcomes of these unopened copies come last, and each
   * has a `key`.
   */
  sync(copies?: readonly Copy[], options: CallOptions = {}): Promise<readonly SyncOutcome[]> {
    if (copies === undefined) return this.#syncAll([...this.#copies.keys()], options)
    if (typeof copies?.map !== 'function')
      throw new CopiesError(
        'INVALID_ARGUMENT',
        'sync: the first argument must be an array of copies; to sync all copies with options, call sync(undefined, options)',
      )
    return this.#host.sync(
      copies.map((copy) => entryOf(copy, this.#state)),
      options,
    )
  }

  /**
   * Runs a transaction that reads and edits several copies, without using the network. Resolves when the transaction is
   * saved locally. `work` runs again if the copies change while it is running. A later sync merges the transaction
   * atomically if nothing that it read has changed in the store. Otherwise the transaction is rolled back, and
   * `onConflict` is called with `note`.
   */
  txn<T>(work: (t: Txn) => Promise<T> | T, { note = null }: { readonly note?: Json } = {}): Promise<T> {
    this.#checkOpen()
    return this.#txns.run(work, note)
  }

  /**
   * Ends the `live` loops of the copies, waits for the operations in flight, releases the storage, and closes any
   * connection that the workspace has opened.
   */
  async close(): Promise<void> {
    if (this.#closing.aborted) return
    this.#closing.abort()
    await this.#queue
    try {
      await this.#state.close()
    } finally {
      await this.#connection.close()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  #syncAll(open: readonly CopyEntry[], options: CallOptions): Promise<readonly SyncOutcome[]> {
    return this.#enqueue(options, async (call) => {
      const outcomes = new Map<CopyEntry, SyncOutcome>()
      const sync = async (entries: readonly CopyEntry[]): Promise<void> => {
        for (const [entry, outcome] of await this.#syncing.sync(entries, call)) outcomes.set(entry, outcome)
      }
      const keys = new Set(this.#state.unsent)
      for (const { kind } of open) keys.delete(kind.key)
      for (const batch of batchesOf(open)) await sync(batch)
      const unreadable: SyncOutcome[] = []
      for (const key of keys) {
        const entry = await this.#state.find(key, call).catch((error: unknown) => {
          if (!['DAMAGED', 'INVALID_TYPE'].includes(codeOf(error))) throw error
          unreadable.push({ key, unreadable: (error as Error).message })
          return undefined
        })
        if (entry !== undefined) await sync([entry])
      }
      // Mark superseded edits as reported only now, when every call has succeeded and the application is certain to
      // receive the outcomes.
      const reported = [...this.#syncing.report(outcomes)].map(
        ([
          {
            kind: { key },
          },
          outcome,
        ]) => (keys.has(key) ? { key, ...outcome } : outcome),
      )
      return [...reported, ...unreadable]
    })
  }

  /** Queues an operation. If the cluster was restored under a new id, the operation is repeated on a new connection. */
  async #enqueue<T>(options: CallOptions, work: (call: Call) => Promise<T>): Promise<T> {
    this.#checkOpen()
    const call = new Call(this.#ports, options)
    const earlier = this.#queue
    const done = call.within('waiting for earlier calls of the workspace', earlier).then(async () => {
      const { generation } = this.#connection
      try {
        return await work(call)
      } catch (error) {
        if (!(await this.#connection.recover(error, generation))) throw error
        return work(call)
      }
    })
    // A call that gives up waiting must not let later calls overtake the earlier ones.
    this.#queue = done.then(
      () => undefined,
      () => earlier,
    )
    return done
  }

  #checkOpen(): void {
    if (this.#closing.aborted) throw closed()
  }
}

/** Splits copies into groups whose edits fit into one request. There is always at least one group. */
function batchesOf(entries: readonly CopyEntry[]): readonly (readonly CopyEntry[])[] {
  const batches: CopyEntry[][] = [[]]
  let edits = 0
  let chars = 0
  for (const entry of entries) {
    const { links } = entry.state
    const weight = Math.min(
      links.at(-1)?.size ?? 0,
      links.reduce((sum, link) => sum + link.weight, 0),
    )
    if (links.length > 0 && edits > 0 && (edits === MAX_EDITS_PER_REQUEST || chars + weight > MAX_VALUE_CHARS / 2)) {
      batches.push([])
      edits = chars = 0
    }
    batches.at(-1)!.push(entry)
    edits += Number(links.length > 0)
    chars += weight
  }
  return batches
}

function invalidArgument(message: string): CopiesError {
  return new CopiesError('INVALID_ARGUMENT', `open: ${message}`)
}
