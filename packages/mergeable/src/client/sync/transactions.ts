// Offline transactions. A transaction adds one step to the edit chain of each copy that it reads or edits. The store
// accepts the transaction atomically if nothing that it read has changed. Otherwise the transaction is rolled back, and
// the application's `onConflict` compensates for it in another transaction.
import type { Json } from '../../elements/element.ts'
import type { MergeType } from '../../merge-type.ts'
import { CopiesError } from '../copies-error.ts'
import { type CopyEntry, type Remote, schemaOf } from '../copy/copy-entry.ts'
import { appended, type CopyState, derived, latestOf, missing } from '../copy/copy-state.ts'
import { type Copy, entryOf } from '../copy/copy.ts'
import { guardedEdit } from '../copy/guarded-edit.ts'
import { MAX_PENDING_TXNS, MAX_TXN_RUNS } from '../limits.ts'
import type { Call } from '../store/call.ts'
import { HELD, type SyncOutcome } from './outcomes.ts'
import type { CopyPorts } from '../ports.ts'
import type { Puller } from './puller.ts'
import type { Reader } from './reader.ts'
import { settled } from './rebase.ts'
import { baseOf } from '../copy/retype.ts'
import type { Outcomes } from './syncing.ts'
import type { PendingTxn, WorkspaceState } from '../storage/workspace-state.ts'

/** The handle through which the function of a transaction reads and edits copies. */
export interface Txn {
  /**
   * Returns the copy's view. The store later accepts the transaction only if this key has not changed in the meantime.
   */
  read<View, Draft>(copy: Copy<View, Draft>): View
  /** Changes the copy. Unless the transaction has read the copy, the change merges like any other edit. */
  edit<View, Draft>(copy: Copy<View, Draft>, change: (draft: Draft) => void): void
}

/** One key of a transaction that the store has rejected. */
export interface FailedPart {
  readonly key: string
  /** The reason for the rejection, or `held` if another key of the transaction caused the rejection. */
  readonly outcome: SyncOutcome
  /** The view of the value that the transaction had produced. */
  readonly wanted: unknown
  /** The view of the store's value. */
  readonly now: unknown
}

/** A transaction that the store has rejected. It has been rolled back in all of its copies. */
export interface FailedTxn {
  /** The `note` that was passed to `txn`. */
  readonly note: Json
  readonly parts: readonly FailedPart[]
}

/**
 * Compensates for a failed transaction, using the new transaction `t`. The function can run more than once. It can open
 * copies, but must not sync them.
 */
export type OnConflict = (failed: FailedTxn, t: Txn) => Promise<void> | void

/** A copy that a transaction has read or edited. */
interface Touched {
  /**
   * The copy's state when the transaction first accessed it. If the state has changed when the transaction's function
   * returns, the function runs again.
   */
  readonly seen: CopyState
  readonly type: MergeType
  /** The state of the copy on top of which the transaction's changes are added. */
  readonly under: CopyState
  value: unknown
  isRead: boolean
}

/** The store's values for the copies of a transaction that is being rolled back. */
type RolledBack = ReadonlyMap<CopyEntry, Remote>

export class Transactions {
  readonly #state: WorkspaceState
  readonly #reader: Reader
  readonly #puller: Puller
  readonly #ports: CopyPorts
  readonly #onConflict: OnConflict | undefined

  constructor(
    state: WorkspaceState,
    reader: Reader,
    puller: Puller,
    ports: CopyPorts,
    onConflict: OnConflict | undefined,
  ) {
    this.#state = state
    this.#reader = reader
    this.#puller = puller
    this.#ports = ports
    this.#onConflict = onConflict
  }

  /** Runs a transaction on the present state of the copies, and saves it. */
  async run<T>(work: (t: Txn) => Promise<T> | T, note: Json): Promise<T> {
    // Check now that there is an `onConflict` handler. The first conflict may occur much later, in another process.
    this.#handler()
    if (this.#state.txns.length >= MAX_PENDING_TXNS)
      throw new CopiesError('TOO_LARGE', `${MAX_PENDING_TXNS} transactions are waiting for the store; sync first`)
    const result = await this.#run(work, note, new Map(), undefined)
    await this.#state.saved()
    return result
  }

  /**
   * Rolls a transaction back and runs `onConflict`, saving both in one atomic write. If a restore has removed data of
   * one of the copies from the store, nothing is rolled back, and the outcome `restored` is returned for that copy.
   */
  async rollBack(txn: PendingTxn, all: readonly CopyEntry[], why: Outcomes, call: Call): Promise<Outcomes | undefined> {
    const found = await Promise.all(all.map((entry) => this.#reader.read(entry, call)))
    const remotes = new Map<CopyEntry, Remote>()
    for (const [i, entry] of all.entries()) {
      const each = found[i]!
      const remote =
        typeof each === 'string' ? { ...schemaOf(entry), base: missing(entry.type), isRestored: false } : each
      const restored = this.#puller.checkRestored(entry, remote)
      if (restored !== undefined) return new Map([[entry, restored]])
      remotes.set(entry, remote)
    }
    const parts = all.map((entry) => ({
      key: entry.kind.key,
      outcome: why.get(entry) ?? HELD,
      wanted: entry.type.view(entry.state.links[0]!.value),
      now: entry.type.view(baseOf(entry, remotes.get(entry)!).value),
    }))
    const compensate = this.#handler()
    // If the call ends first, nothing is committed, and the next sync runs `onConflict` again.
    const work = (t: Txn) =>
      call.within('running onConflict', Promise.resolve(compensate({ note: txn.note, parts }, t)))
    await this.#run(work, txn.note, remotes, txn.id)
    return undefined
  }

  #handler(): OnConflict {
    if (this.#onConflict !== undefined) return this.#onConflict
    throw new CopiesError('INVALID_ARGUMENT', 'transactions need a workspace that was opened with onConflict')
  }

  async #run<T>(
    work: (t: Txn) => Promise<T> | T,
    note: Json,
    rolledBack: RolledBack,
    replaced: string | undefined,
  ): Promise<T> {
    for (let run = 0; run < MAX_TXN_RUNS; run++) {
      const touched = new Map<CopyEntry, Touched>()
      const touch = (entry: CopyEntry): Touched => {
        let part = touched.get(entry)
        // Opening a copy inside the function can change its type, and the function then runs again.
        if (part === undefined || part.type.name !== entry.type.name) {
          const { state, type } = entry
          const remote = rolledBack.get(entry)
          const under =
            remote === undefined ? state : settled(type, state, 1, baseOf(entry, remote), this.#state.stamps)
          part = { seen: part?.seen ?? state, type, under, value: latestOf(under).value, isRead: false }
          touched.set(entry, part)
        }
        return part
      }
      for (const entry of rolledBack.keys()) touch(entry)
      const result = await work({
        read: (copy) => {
          const entry = entryOf(copy, this.#state)
          const part = touch(entry)
          part.isRead = true
          return entry.type.view(part.value) as never
        },
        edit: (copy, change) => {
          const entry = entryOf(copy, this.#state)
          const part = touch(entry)
          part.value = guardedEdit(entry, part.value, this.#state.stamps, change)
        },
      })
      if ([...touched].some(([entry, { seen }]) => entry.state !== seen)) continue
      this.#commit(touched, note, replaced)
      return result
    }
    throw new CopiesError(
      'INVALID_ARGUMENT',
      `the copies of a transaction were changed ${MAX_TXN_RUNS} times while it ran; the transaction's function must use t.edit for every change`,
    )
  }

  /**
   * Changes all copies in one turn of the event loop, so that they are saved atomically. If any copy would exceed a
   * limit, no copy is changed.
   */
  #commit(touched: ReadonlyMap<CopyEntry, Touched>, note: Json, replaced: string | undefined): void {
    const id = this.#ports.randomId()
    const parts = [...touched].map(([entry, { under, value, isRead }]) => ({
      entry,
      under,
      link: { ...derived(entry.type, latestOf(under), value), txn: id, isRead },
    }))
    // A transaction that has only read is not recorded, because there is nothing to send.
    const isWrite = parts.some(({ link }) => link.weight > 0)
    const members = new Set(parts.filter(({ link }) => isWrite && (link.weight > 0 || link.isRead)))
    const states = parts.map((part) => (members.has(part) ? appended(part.under, part.link) : part.under))
    for (const [i, { entry }] of parts.entries()) if (states[i] !== entry.state) this.#state.set(entry, states[i]!)
    const others = this.#state.txns.filter((txn) => txn.id !== replaced)
    const keys = [...members].map(({ entry }) => entry.kind.key)
    this.#state.change({ txns: isWrite ? [...others, { id, note, keys }] : others })
  }
}
