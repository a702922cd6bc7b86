// Determines the order in which a sync sends: first the edits before a transaction, then the transaction, then the
// edits after it. If the store cannot use the ancestor on which an edit was made, the edit is rebased and sent again.
import type { MergeAnswer } from '../../operation.ts'
import { mergeYielding } from '../../structure/reconcile.ts'
import { CopiesError } from '../copies-error.ts'
import type { CopyEntry } from '../copy/copy-entry.ts'
import { joinedHead, plainHead, unreported } from '../copy/copy-state.ts'
import { MAX_ATTEMPTS, MAX_EDITS_PER_REQUEST } from '../limits.ts'
import type { Call } from '../store/call.ts'
import { HELD, MERGED, type SyncOutcome } from './outcomes.ts'
import type { Puller } from './puller.ts'
import { hasUnstable, rebased } from './rebase.ts'
import { baseOf } from '../copy/retype.ts'
import { isDuplicate, type Sender } from './sender.ts'
import type { PendingTxn, WorkspaceState } from '../storage/workspace-state.ts'

export type Outcomes = ReadonlyMap<CopyEntry, SyncOutcome>
/**
 * Rolls back a transaction that the store has rejected. Returns undefined on success, and otherwise the outcomes that
 * explain why the rollback is not possible.
 */
export type RollBack = (
  txn: PendingTxn,
  all: readonly CopyEntry[],
  why: Outcomes,
  call: Call,
) => Promise<Outcomes | undefined>

/**
 * For a value above this size, the view is not built until the application reads the outcome's `merged`, because
 * building a view takes linear time.
 */
const EAGER_VIEW_CHARS = 32 * 1_024
/**
 * After the store has answered this many times that it lacks the ancestor's version, the ancestor's value is sent
 * instead.
 */
const ATTEMPTS_BY_VERSION = 2

export class Syncing {
  readonly #state: WorkspaceState
  readonly #sender: Sender
  readonly #puller: Puller
  readonly #rollBack: RollBack

  constructor(state: WorkspaceState, sender: Sender, puller: Puller, rollBack: RollBack) {
    this.#state = state
    this.#sender = sender
    this.#puller = puller
    this.#rollBack = rollBack
  }

  /**
   * Sends the pending transactions and edits of these copies. The edits that follow the last transaction are merged
   * atomically across all the copies.
   */
  async sync(given: readonly CopyEntry[], call: Call): Promise<Outcomes> {
    await this.#sender.finish(call)
    const all = [...new Set(given)]
    const outcomes = (await this.#sendTxns(all, call)) ?? (await this.#sendEdits(all, call, true))
    return new Map(all.map((entry) => [entry, outcomes.get(entry) ?? HELD]))
  }

  async pull(entry: CopyEntry, call: Call): Promise<SyncOutcome> {
    await this.#sender.finish(call)
    if (entry.state.sent !== undefined) return { unknown: true }
    return completed(entry, await this.#puller.pull(entry, call))
  }

  /**
   * Converts the outcomes of a sync to the form that the application receives. The superseded edits that they list are
   * then removed from the copies, so that they are not reported again.
   */
  report(outcomes: Outcomes): Outcomes {
    return new Map(
      [...outcomes].map(([entry, outcome]) => {
        const result = completed(entry, outcome)
        if (result.superseded !== undefined) {
          const links = entry.state.links.map((link) => ({ ...link, superseded: undefined }))
          this.#state.set(entry, { ...entry.state, links, superseded: undefined })
        }
        return [entry, result]
      }),
    )
  }

  /**
   * Continues after the outcome `unknown`. `belief` is the application's decision on whether the request was merged.
   */
  async settle({ kind, state: { sent } }: CopyEntry, belief: 'merged' | 'lost', call: Call): Promise<void> {
    // A copy can be marked as sent although no request is stored. That happens if the workspace's own record, which
    // holds the request, was removed.
    const isInFlight = this.#state.request?.edits.some(({ key }) => key === kind.key) === true
    if (sent === undefined || isInFlight)
      throw new CopiesError('INVALID_ARGUMENT', `settle: ${kind.key} has no sync with an unknown outcome`)
    const all = await this.#state.partsOf(sent.keys, call)
    if (belief === 'merged') return this.#sender.assumeMerged(all, sent.txn, call)
    for (const entry of all) this.#sender.renew(entry)
    this.#sender.assumeLost(all)
  }

  /**
   * Sends the pending transactions in order, up to the last one that involves these copies. Returns undefined on
   * success, and otherwise the outcomes that stopped the sending.
   */
  async #sendTxns(all: readonly CopyEntry[], call: Call): Promise<Outcomes | undefined> {
    const wanted = new Set(all.map(({ kind }) => kind.key))
    // Check the list again on each iteration, because a failed transaction can append a compensating one.
    while (this.#state.txns.some(({ keys }) => keys.some((key) => wanted.has(key)))) {
      const txn = this.#state.txns[0]!
      const parts = await this.#state.partsOf(txn.keys, call, txn.id)
      const before = await this.#sendEdits(
        parts.filter(({ state }) => plainHead(state) !== undefined),
        call,
        false,
      )
      if (!isAllMerged(before)) return before
      if (parts.some(({ state }) => state.sent !== undefined)) return unknownOf(parts)
      // A transaction is not sent if one of its copies was damaged and removed.
      const isWhole = parts.length === txn.keys.length
      const why = isWhole ? await this.#deliver(parts, txn.id, call) : new Map<CopyEntry, SyncOutcome>()
      if (isWhole && isAllMerged(why)) continue
      if ([...why.values()].some(({ unknown, restored }) => unknown ?? restored)) return why
      const blocked = await this.#rollBack(txn, parts, why, call)
      if (blocked !== undefined) return blocked
    }
    return undefined
  }

  /**
   * Sends, in one atomic request, the edits that each copy has before its next transaction. If `withPulls` is true,
   * copies without edits are pulled instead.
   */
  async #sendEdits(all: readonly CopyEntry[], call: Call, withPulls: boolean): Promise<Outcomes> {
    if (all.some(({ state }) => state.sent !== undefined)) return unknownOf(all)
    const pulled = new Map<CopyEntry, SyncOutcome>()
    // Repeat until no copy needs a pull, because while one copy is pulled, the application can edit the others or undo
    // their edits.
    for (let isDone = !withPulls; !isDone;) {
      isDone = true
      for (const entry of all) {
        if (pulled.has(entry) || this.#hasEdits(entry)) continue
        pulled.set(entry, await this.#puller.pull(entry, call))
        isDone = false
      }
    }
    const edited = all.filter((entry) => !pulled.has(entry))
    return new Map([...pulled, ...(await this.#deliver(edited, undefined, call))])
  }

  /** Whether the copy has anything to send before its next transaction. Edits without a net effect are dropped. */
  #hasEdits(entry: CopyEntry): boolean {
    const { type, state } = entry
    const head = plainHead(state)
    if (head === undefined) return false
    if (!type.equals(head.value, state.base.value)) return true
    this.#state.set(entry, rebased(type, joinedHead(state), 1, state.base, this.#state.stamps))
    return false
  }

  /**
   * Sends one step of each copy in one atomic request: the copy's part of the transaction `txn` or, without `txn`, the
   * edits before its next transaction.
   */
  async #deliver(all: readonly CopyEntry[], txn: string | undefined, call: Call): Promise<Outcomes> {
    const failing = (failed: Iterable<readonly [CopyEntry, SyncOutcome]>): Outcomes =>
      new Map([...all.map((entry) => [entry, HELD] as const), ...failed])
    const byValue = new Set<CopyEntry>()
    let outdated = all.filter(({ state: { base } }) => base.version === undefined || base.isUnverified === true)
    for (let attempt = 1; ; attempt++) {
      const blocked = await this.#refresh(outdated, byValue, call)
      if (blocked.length > 0) return failing(blocked)
      // The application may have called `resolve` on a copy meanwhile, which inserts an edit before the transaction.
      // That edit must be sent first.
      if (txn !== undefined && all.some(({ state }) => state.links[0]?.txn !== txn)) return new Map()
      const stale = all.filter((entry) => txn !== undefined && isStale(entry))
      if (stale.length > 0) return failing(stale.map((entry) => [entry, { changed: true }]))
      const sending = txn === undefined ? all.filter((entry) => this.#hasEdits(entry)) : all
      if (sending.length > MAX_EDITS_PER_REQUEST) return failing(sending.map((entry) => [entry, { tooLarge: true }]))
      const outgoing = sending.map((entry) => {
        const [first] = entry.state.links
        entry.state = joinedHead(entry.state)
        const loaded = first?.isLoaded === true && first !== entry.state.links[0] ? first : undefined
        return { entry, byValue: byValue.has(entry), loaded }
      })
      const answers = sending.length === 0 ? [] : await this.#sender.send(outgoing, txn, call)
      if (answers === 'unknown') return unknownOf(all)
      if (answers.every((answer) => 'ok' in answer)) return new Map(all.map((entry) => [entry, MERGED]))
      outdated = sending.filter((entry, i) => isOutdated(entry, answers[i]!, attempt))
      if (outdated.length === 0) {
        const explained = sending.map(
          async (entry, i) => [entry, await this.#puller.explain(entry, answers[i]!, call)] as const,
        )
        return failing(await Promise.all(explained))
      }
      if (attempt >= ATTEMPTS_BY_VERSION)
        for (const [i, entry] of sending.entries()) if ('needLca' in answers[i]!) byValue.add(entry)
    }
  }

  /** Pulls each copy before its edits are sent. Returns the outcomes of the copies whose edits cannot be sent. */
  async #refresh(
    all: readonly CopyEntry[],
    byValue: Set<CopyEntry>,
    call: Call,
  ): Promise<readonly (readonly [CopyEntry, SyncOutcome])[]> {
    const blocked: [CopyEntry, SyncOutcome][] = []
    for (const entry of all) {
      const outcome = await this.#puller.pull(entry, call)
      if (outcome.conflict !== undefined && isFirstLinkClean(entry)) byValue.add(entry)
      else if (outcome !== MERGED) blocked.push([entry, outcome])
    }
    return blocked
  }
}

/** Whether pulling the copy and sending its edit again may succeed after this answer from the store. */
function isOutdated({ state }: CopyEntry, answer: MergeAnswer, attempt: number): boolean {
  if (attempt >= MAX_ATTEMPTS) return false
  if ('typeMismatch' in answer) return attempt <= ATTEMPTS_BY_VERSION
  return 'needLca' in answer || isDuplicate(answer) || ('changed' in answer && state.links[0]?.isRead !== true)
}

/**
 * After a pull has found a conflict, returns whether the edit that is about to be sent is free of conflicts. In that
 * case only later edits conflict, and this request does not include them.
 */
function isFirstLinkClean(entry: CopyEntry): boolean {
  const { type, state, theirs } = entry
  const first = joinedHead(state).links[0]
  if (theirs === undefined || first === undefined || theirs.base.storedAs !== undefined) return false
  // Only the copy can merge edits that it has migrated.
  if (state.base.isMigrated === true || hasUnstable(first)) return false
  return mergeYielding(type, state.base.value, baseOf(entry, theirs).value, first.value).contradictions.length === 0
}

/** Whether the store's value has changed since the copy's oldest pending transaction read it. */
function isStale({ state: { base, links } }: CopyEntry): boolean {
  return links[0]!.isRead === true && (links[0]!.isStale === true || base.version === undefined)
}

function isAllMerged(outcomes: Outcomes): boolean {
  return [...outcomes.values()].every((outcome) => outcome === MERGED)
}

function unknownOf(all: readonly CopyEntry[]): Outcomes {
  return new Map(all.map((entry) => [entry, entry.state.sent === undefined ? HELD : { unknown: true }]))
}

/**
 * Replaces the placeholder MERGED with the real outcome, which holds the view of the store's value and the copy's
 * superseded edits.
 */
function completed({ type, state }: CopyEntry, outcome: SyncOutcome): SyncOutcome {
  if (outcome !== MERGED) return outcome
  const { value, size } = state.base
  const superseded = unreported(state)
  const rest = superseded === undefined ? {} : { superseded }
  if (size <= EAGER_VIEW_CHARS) return { merged: type.view(value), ...rest }
  let view: unknown
  return {
    get merged() {
      return (view ??= type.view(value))
    },
    ...rest,
  }
}
