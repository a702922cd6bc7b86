// Sends edits so that each is merged exactly once. A request is saved with its idempotency key before it
// is sent, and after any failure the same request is repeated before a new one is made. The store counts
// the merges of each copy, and so notices a duplicate of the workspace that would send the same edits again.
import { deltaOf } from '../../delta.ts'
import { storedText } from '../../merge-type.ts'
import type { MergeAnswer, MergedAnswer, MergeEdit } from '../../operation.ts'
import { applyPatch, diff, MAX_LITERAL_CHARS } from '../../structure/patch.ts'
import type { Connection } from '../store/connection.ts'
import { codeOf } from '../copies-error.ts'
import { type CopyEntry, type Remote, schemaOf } from '../copy/copy-entry.ts'
import { combined, derived, detached, type Link, missing, sharing } from '../copy/copy-state.ts'
import { RETRY_WINDOW_MS } from '../limits.ts'
import type { Call } from '../store/call.ts'
import type { CopyPorts } from '../ports.ts'
import { originOf, type Reader } from './reader.ts'
import { hasUnstable, settled, supersededInStore } from './rebase.ts'
import { baseOf } from '../copy/retype.ts'
import type { Request, WorkspaceState } from '../storage/workspace-state.ts'
import { readJson } from '../../structure/read-json.ts'

/** A working copy whose oldest unmerged edit is to be sent to the store. */
export interface Outgoing {
  readonly entry: CopyEntry
  /** Whether to send the ancestor's value instead of its version. */
  readonly byValue: boolean
  /** The link that was loaded from the storage, if newer edits have been joined with it. */
  readonly loaded: Link | undefined
}

/** The store's answers to a request, or 'unknown' if it cannot be found out whether its edits were merged. */
type Answers = readonly MergeAnswer[] | 'unknown'

/** The value on which a copy continues after the store has merged the edit that the copy sent. */
interface Settlement {
  readonly remote: Remote
  /** The store's value right after the merge, if it is known. If it is not, `remote` is used instead. */
  readonly merged?: Remote | undefined
}

/** A value below this size is always sent as a patch, if the store accepts patches. */
const SHORT_CHARS = 1_024

export class Sender {
  readonly #store: Connection
  readonly #state: WorkspaceState
  readonly #reader: Reader
  readonly #ports: CopyPorts
  /** The id of the latest request that this process has sent, and the time of sending on the monotonic clock. */
  #latest: { readonly id: string; readonly atMs: number } | undefined = undefined

  constructor(store: Connection, state: WorkspaceState, reader: Reader, ports: CopyPorts) {
    this.#store = store
    this.#state = state
    this.#reader = reader
    this.#ports = ports
  }

  /**
   * Sends the oldest unmerged edit of each copy in one atomic request. If all answers are `ok`, the copies adopt the
   * merged values, and the transaction `txn`, if any, is complete. Otherwise nothing changes.
   */
  async send(outgoing: readonly Outgoing[], txn: string | undefined, call: Call): Promise<Answers> {
    const id = this.#ports.randomId()
    const edits = outgoing.map(editOf)
    const senders = outgoing.map(({ entry }) => entry.sender)
    const request: Request = { id, sentAtMs: this.#ports.wallMs(), edits, senders, txn }
    const keys = edits.map(({ key }) => key)
    const all = outgoing.map(({ entry }) => entry)
    this.#latest = { id, atMs: this.#ports.monotonicMs() }
    for (const entry of all) this.#state.set(entry, { ...entry.state, sent: { keys, txn } })
    this.#state.change({ request })
    try {
      await call.within('saving the request', this.#state.saved())
    } catch (error) {
      this.assumeLost(all)
      throw error
    }
    const joined = all.map(({ state }) => state.links[0])
    const answers = await this.#submit(request, all, true, call)
    // Only the loaded edits are in doubt, so `settle` must not cover those that were made since.
    for (const [i, { entry, loaded }] of outgoing.entries()) {
      const { links, sent } = entry.state
      if (sent?.isDuplicate === true && loaded !== undefined && links[0] === joined[i])
        this.#state.set(entry, { ...entry.state, links: [loaded, ...links] })
    }
    return answers
  }

  /** Repeats the request that was in flight when the process or the network failed. */
  async finish(call: Call): Promise<void> {
    const { request } = this.#state
    if (request === undefined) return
    const keys = request.edits.map(({ key }) => key)
    // If the store rejects the repeated request, the next sync of each copy makes a new request and reports the reason.
    await this.#submit(request, await this.#state.partsOf(keys, call), false, call)
  }

  /** Continues as if the store had merged the edit that each copy has sent. */
  async assumeMerged(all: readonly CopyEntry[], txn: string | undefined, call: Call): Promise<void> {
    const settlements = all.map(async (entry): Promise<Settlement> => {
      const found = await this.#reader.read(entry, call)
      if (typeof found !== 'string' && !found.isRestored) return { remote: found }
      // If the key has another type now, treat it as deleted. If the store was restored, the next sync reports that.
      const { base, links } = entry.state
      const next = typeof found === 'string' ? missing(entry.type) : detached(links[0]!, base)
      return { remote: { ...schemaOf(entry), base: next, isRestored: false } }
    })
    this.#settle(all, txn, await Promise.all(settlements))
  }

  /** Continues as if the store had not merged the edit that each copy has sent. */
  assumeLost(all: readonly CopyEntry[]): void {
    for (const entry of all) this.#state.set(entry, { ...entry.state, sent: undefined })
    this.#state.change({ request: undefined })
  }

  /** Gives a copy an identity that no duplicate has, so that the store accepts its edits. */
  renew(entry: CopyEntry): void {
    entry.sender = this.#state.newSender()
    entry.loadedLinks = 0
  }

  async #submit(request: Request, all: readonly CopyEntry[], isFirst: boolean, call: Call): Promise<Answers> {
    if (!this.#canRepeat(request)) return this.#investigate(all, call)
    const entries = new Map(all.map((entry) => [entry.kind.key, entry]))
    let answers: readonly MergeAnswer[]
    try {
      const edits = request.edits.map((edit, i) => ({
        ...withValue(edit, entries.get(edit.key)),
        sender: request.senders?.[i],
      }))
      answers = await this.#store.merge(edits, request.id, call)
    } catch (error) {
      // This error means that another release sent the same request in a different encoding, and the store has already
      // answered it.
      if (codeOf(error) === 'IDEMPOTENCY_CONFLICT') return this.#investigate(all, call)
      // Only the failure of a first attempt proves that nothing was merged. If this attempt is a retry, an earlier
      // attempt may have been merged.
      if (isFirst && (error as { outcome?: unknown }).outcome === 'not-applied') this.assumeLost(all)
      throw error
    }
    if (answers.every((answer) => 'ok' in answer)) {
      const settlements = all.map((entry) => {
        const i = request.edits.findIndex(({ key }) => key === entry.kind.key)
        return this.#settlementOf(entry, request.edits[i]!, answers[i]!, call)
      })
      this.#settle(all, request.txn, await Promise.all(settlements))
      return answers
    }
    this.assumeLost(all)
    const duplicated = request.edits.flatMap(({ key }, i) => (isDuplicate(answers[i]!) ? (entries.get(key) ?? []) : []))
    return this.#doubt(duplicated, all, request.txn) ? 'unknown' : answers
  }

  /**
   * Handles the copies of a request whose duplicates have merged edits. Returns whether those may include edits of the
   * request, whose outcome is then unknown. A duplicate cannot have the edits that this process has made.
   */
  #doubt(duplicated: readonly CopyEntry[], all: readonly CopyEntry[], txn: string | undefined): boolean {
    const doubted = duplicated.filter(({ loadedLinks }) => loadedLinks > 0)
    for (const entry of duplicated) if (!doubted.includes(entry)) this.renew(entry)
    if (doubted.length === 0) return false
    // The duplicate may have sent other edits in other requests, but a transaction only as a whole.
    for (const parts of txn === undefined ? doubted.map((entry) => [entry]) : [all]) {
      const sent = { keys: parts.map(({ kind }) => kind.key), txn, isUnknown: true, isDuplicate: true }
      for (const entry of parts) this.#state.set(entry, { ...entry.state, sent })
    }
    return true
  }

  async #settlementOf(entry: CopyEntry, edit: MergeEdit, answer: MergedAnswer, call: Call): Promise<Settlement> {
    const { type, state } = entry
    const sent = state.links[0]!
    const isReadable = hasTypeOf(edit, entry)
    let { value } = sent
    if (isReadable && answer.value !== undefined) value = sharing(type, value, type.fromJson(readJson(answer.value)))
    else if (isReadable && answer.patch !== undefined) value = applyPatch(type, value, answer.patch)
    const base = { value, size: derived(type, sent, value).size, ...originOf(answer, state.base) }
    const merged: Remote = { ...schemaOf(entry), base, isRestored: false }
    if (isReadable && answer.partial !== true) return { remote: merged, merged }

    const known = isReadable && (answer.value ?? answer.patch) !== undefined ? merged : undefined
    const found = await this.#reader.read(entry, call)
    if (typeof found !== 'string' && !found.isRestored && found.base.version !== 0) {
      const isSeen = answer.stamp !== undefined && found.base.stamps?.includes(answer.stamp) === true
      if (isSeen || (await this.#reader.includes(entry, base.revision ?? answer, call)))
        return { remote: found, merged: known }
    }
    // The key was deleted, migrated or restored since the merge. The next sync reports which of these has happened.
    const { isMigrated, unstable } = state.base
    return { remote: { ...merged, base: detached(base, { ...base, isMigrated, unstable }) } }
  }

  #settle(all: readonly CopyEntry[], txn: string | undefined, settlements: readonly Settlement[]): void {
    const { stamps } = this.#state
    const states = all.map((entry, i) => {
      const { type, state } = entry
      const { remote, merged = remote } = settlements[i]!
      const lost = supersededInStore(type, state, baseOf(entry, merged), stamps)
      return settled(type, { ...state, superseded: combined(state.superseded, lost) }, 1, baseOf(entry, remote), stamps)
    })
    for (const [i, entry] of all.entries()) {
      entry.sender = { id: entry.sender.id, merges: entry.sender.merges + 1 }
      entry.loadedLinks = Math.max(0, entry.loadedLinks - 1)
      this.#state.set(entry, states[i]!)
      entry.theirs = undefined
    }
    this.#state.change({ request: undefined, txns: this.#state.txns.filter(({ id }) => id !== txn) })
  }

  /**
   * Handles a request for which the store can no longer report the outcome. Treats the request as not merged if the
   * versions of its keys prove that, and otherwise marks its outcome as unknown.
   */
  async #investigate(all: readonly CopyEntry[], call: Call): Promise<'unknown'> {
    if (await this.#isSurelyLost(all, call)) this.assumeLost(all)
    else {
      for (const entry of all)
        this.#state.set(entry, { ...entry.state, sent: { ...entry.state.sent!, isUnknown: true } })
      this.#state.change({ request: undefined })
    }
    return 'unknown'
  }

  /**
   * Whether the request is recent enough that the store still remembers its idempotency key. If the wall clock was set
   * back, only the process that sent the request can know its age, from the monotonic clock.
   */
  #canRepeat({ id, sentAtMs }: Request): boolean {
    const age = this.#ports.wallMs() - sentAtMs
    if (this.#latest?.id !== id) return age >= 0 && age < RETRY_WINDOW_MS
    return Math.max(age, this.#ports.monotonicMs() - this.#latest.atMs) < RETRY_WINDOW_MS
  }

  /**
   * Whether the request was certainly not merged. A request is atomic, so one edited key that still has its old version
   * proves that none of the edits was merged.
   */
  async #isSurelyLost(all: readonly CopyEntry[], call: Call): Promise<boolean> {
    for (const entry of all) {
      const { base, links } = entry.state
      if (!base.version || entry.type.equals(base.value, links[0]!.value)) continue
      const found = await this.#reader.read(entry, call)
      if (typeof found !== 'string' && !found.isRestored && found.base.version === base.version) return true
    }
    return false
  }
}

export function isDuplicate(answer: MergeAnswer): boolean {
  return 'conflict' in answer && answer.conflict.code === 'DUPLICATE_SENDER'
}

function editOf({ entry: { kind, type, state }, byValue }: Outgoing): MergeEdit {
  const { base, links, recovered } = state
  const link = links[0]!
  // A missing key is always sent as version 0, because its value is the type's empty value, which the store knows.
  const version = byValue && base.version !== 0 ? undefined : base.version
  const stamp = version === undefined ? undefined : base.revision?.stamp
  const isExact = link.isRead === true || recovered !== undefined || base.storedAs !== undefined || hasUnstable(link)
  const edit = {
    ...kind,
    lca: version === undefined ? { value: storedText(type, base.value) } : { version },
    lineage: { stamp },
    ...(isExact && base.version !== undefined && { ifVersion: base.version }),
  }
  if (base.storedAs !== undefined) return { ...edit, migrates: true, incoming: { value: storedText(type, link.value) } }
  // Only a store that reports history checksums (`stamp`) is new enough to accept patches.
  if (stamp !== undefined) {
    const patch = diff(type, base.value, link.value)
    if (patch.length < link.size || link.size < SHORT_CHARS) return { ...edit, incoming: { patch } }
  }
  const value = storedText(type, link.value)
  const delta = version === 0 ? undefined : deltaOf(storedText(type, base.value), value, MAX_LITERAL_CHARS)
  return { ...edit, incoming: delta === undefined ? { value } : { delta } }
}

/** Whether the copy still has the type with which the edit was made. */
function hasTypeOf({ type, typeVersion }: MergeEdit, { kind }: CopyEntry): boolean {
  return type === kind.type && typeVersion === kind.typeVersion
}

/**
 * Adds the full edited value to an edit that is sent as a delta. The store's client needs that value, because the store
 * answers with a delta from it.
 */
function withValue(edit: MergeEdit, entry: CopyEntry | undefined): MergeEdit {
  const { delta } = edit.incoming
  if (delta === undefined || entry === undefined || !hasTypeOf(edit, entry)) return edit
  return { ...edit, incoming: { delta, value: storedText(entry.type, entry.state.links[0]!.value) } }
}
