// Evaluates an etcd transaction. As in etcd, all comparisons (nested ones too) see the store as it was
// before the transaction, and each step sees the writes of the steps before it.
import { MAX_ETCD_READ_BYTES, MAX_ETCD_WRITE_REPLY_BYTES, writeU53, type Writer } from '@coppice/protocol'
import type { Job } from '@coppice/replica'
import type { KeyStore } from '../store/key-store.ts'
import { comparatorOf, isFiltered, plainRange, SortTarget, spanOf } from '../wire/etcd/model.ts'
import type { DeleteRangeRequest, PutRequest, RangeRequest, Revision, Span, TxnRequest } from '../wire/etcd/model.ts'
import { EtcdStatus, RESULT_DELETE, RESULT_PUT, RESULT_RANGE, RESULT_TXN } from '../wire/etcd/replies.ts'
import { writeDeferred, writeKeyValues } from '../wire/etcd/replies.ts'
import { Comparisons } from './comparisons.ts'
import type { Draft } from './draft.ts'
import { currentParts, MAX_QUERY_KEYS } from './parts.ts'
import { pastView } from './past-view.ts'
import { select } from './select.ts'
import { isSortedByGateway } from './sort-by-value.ts'
import { currentKey, currentView } from './views.ts'

/** Returns the status of a read at `revision`, given the oldest revision that can be read. */
export function checkRevision({ etcd }: KeyStore, revision: Revision, floor: Revision): number {
  if (revision === 0) return EtcdStatus.OK
  if (revision > etcd.revision) return EtcdStatus.FUTURE_REVISION
  return revision < Math.max(floor, etcd.compacted) ? EtcdStatus.COMPACTED : EtcdStatus.OK
}

export class TxnEvaluation {
  readonly #store: KeyStore
  readonly #draft: Draft | undefined
  readonly #floor: Revision
  readonly #out: Writer
  /** The log time of a query. */
  readonly #now: number
  /** The length of `out` up to which key-values are written into the reply. */
  #maxLength: number
  #overflows = 0
  /** The keys that the further ranges of a query may visit. */
  #keysLeft = MAX_QUERY_KEYS
  readonly #comparisons: Comparisons

  /**
   * `draft` collects the transaction's writes, and is undefined for a query. `floor` is the oldest revision that can be
   * read.
   */
  constructor(store: KeyStore, draft: Draft | undefined, floor: Revision, out: Writer, now = 0) {
    this.#now = now
    this.#store = store
    this.#comparisons = new Comparisons(store, draft === undefined ? now : undefined)
    this.#draft = draft
    this.#floor = floor
    this.#out = out
    this.#maxLength = out.length + (draft === undefined ? MAX_ETCD_READ_BYTES : MAX_ETCD_WRITE_REPLY_BYTES)
  }

  /**
   * Evaluates the transaction, writes its result to the reply, and returns the status. If the status is not OK, the
   * caller must discard the result and the pending writes.
   */
  *run(txn: TxnRequest): Job<number> {
    const out = this.#out
    let succeeded = true
    for (const compare of txn.compare) {
      const holds = yield* this.#comparisons.hold(compare)
      if (holds === undefined) return EtcdStatus.INDEXING
      if (!(succeeded = holds)) break
    }
    const steps = succeeded ? txn.success : txn.failure
    out.u8(succeeded ? 1 : 0)
    out.u32(steps.length)
    for (const { requestRange, requestPut, requestDeleteRange, requestTxn } of steps) {
      let status: number
      if (requestRange !== undefined) status = yield* this.#range(requestRange)
      else if (requestPut !== undefined) status = this.#put(requestPut, this.#draft!)
      else if (requestDeleteRange !== undefined) status = yield* this.#delete(requestDeleteRange, this.#draft!)
      else {
        out.u8(RESULT_TXN)
        status = yield* this.run(requestTxn!)
      }
      if (status !== EtcdStatus.OK) return status
      yield
    }
    return EtcdStatus.OK
  }

  *#range(request: RangeRequest): Job<number> {
    const store = this.#store
    const draft = this.#draft
    // The reply to an entry is the same on every release.
    const range = draft === undefined || request.form === undefined ? request : { ...request, form: undefined }
    const out = this.#out
    const { etcd } = store
    const status = checkRevision(store, range.revision, this.#floor)
    if (status !== EtcdStatus.OK) return status
    out.u8(RESULT_RANGE)
    out.u53(draft?.revision ?? etcd.revision)
    const span = spanOf(range)
    const isPast = range.revision !== 0 && range.revision < etcd.revision
    // In a transaction that writes, leave a read of an earlier revision to the gateway. The result of a log entry must
    // not depend on the history, which differs between replicas.
    if (isPast && draft !== undefined) return this.#deferRange(range.revision)
    if (!this.#mayVisit(range, span)) return this.#deferRange(range.revision || etcd.revision)
    if (range.sortTarget === SortTarget.VALUE && draft === undefined && (yield* isSortedByGateway(store, range)))
      return this.#deferRange(range.revision || etcd.revision)
    const index = range.revision - etcd.offset
    // The journal may have dropped blocks while this job was paused.
    if (isPast && index < store.history.oldest) return EtcdStatus.COMPACTED
    const needs = range.countOnly ? 'count' : 'both'
    const past = isPast ? pastView(store, store.searches.beginQuery(this.#now), span, index, needs) : undefined
    // The gateway reads the range in pages, which can wait for the search.
    if (isPast && (past === undefined || past.cutAt !== undefined)) return this.#deferRange(range.revision)
    const seesDraft = range.revision === 0 && draft?.mayHaveChanged(span) === true
    const viewOf = (part: Span) => (seesDraft ? draft.view(part) : currentView(store, part))
    const parts = past?.parts ?? currentParts(store, span, viewOf)
    const start = out.length
    const selection = range.countOnly ? undefined : yield* select(store, parts, range, this.#maxLength - start, out)
    if (selection === undefined) writeKeyValues(out, [])
    else if (selection.overflows) {
      store.keys.rewind(out, start)
      // A query with several large results leaves the further ones to the gateway too, without first copying each.
      if (draft === undefined && ++this.#overflows === 2) this.#maxLength = Math.min(this.#maxLength, start + 65_536)
      return seesDraft ? EtcdStatus.REPLY_TOO_LARGE : this.#deferRange(range.revision || etcd.revision)
    }
    if (selection?.more !== true) past?.end?.()
    out.u8(selection?.more === true ? 1 : 0)
    out.u53((past ?? viewOf(span)).count())
    return EtcdStatus.OK
  }

  /** Returns false if a range is too long for this query. The gateway then reads it in pages, which need the history. */
  #mayVisit(range: RangeRequest, span: Span): boolean {
    if (range.form === undefined || span.single || range.countOnly || this.#store.history.keptBytes === 0) return true
    const endsAtLimit = range.limit > 0 && !isFiltered(range) && comparatorOf(range) === undefined
    const keys = Math.min(endsAtLimit ? range.limit : Infinity, currentView(this.#store, span).count())
    if (keys > this.#keysLeft) return false
    this.#keysLeft -= keys
    return true
  }

  #deferRange(revision: Revision): number {
    writeDeferred(this.#out, revision)
    this.#out.u8(0)
    this.#out.u53(0)
    return EtcdStatus.OK
  }

  #put(put: PutRequest, draft: Draft): number {
    const store = this.#store
    const out = this.#out
    const { key, lease } = put
    if (lease !== 0n && !store.sessions.serves(store.etcd.sessionOf(lease))) return EtcdStatus.LEASE_NOT_FOUND
    if (store.merges.has(key, 0, key.length)) return EtcdStatus.MERGEABLE
    const keeps = put.ignoreValue || put.ignoreLease
    if (keeps && currentKey(store, key) === undefined) return EtcdStatus.KEY_NOT_FOUND
    const before = draft.put(put)
    // An earlier step has deleted the key.
    if (keeps && before === undefined) return EtcdStatus.KEY_NOT_FOUND
    const previous = put.prevKv && before !== undefined ? [before] : []
    out.u8(RESULT_PUT)
    out.u53(draft.revision)
    writeKeyValues(out, previous)
    return previous.length > 0 && out.length > this.#maxLength ? EtcdStatus.REPLY_TOO_LARGE : EtcdStatus.OK
  }

  *#delete(request: DeleteRangeRequest, draft: Draft): Job<number> {
    const out = this.#out
    const span = spanOf(request)
    const maxBytes = this.#maxLength - out.length
    out.u8(RESULT_DELETE)
    const revisionAt = out.grow(8)
    if (request.prevKv) {
      const parts = currentParts(this.#store, span, (part) => draft.view(part))
      const { overflows } = yield* select(this.#store, parts, plainRange(request.key, request.rangeEnd), maxBytes, out)
      if (overflows) {
        if (draft.mayHaveChanged(span)) return EtcdStatus.REPLY_TOO_LARGE
        this.#store.keys.rewind(out, revisionAt + 8)
        writeDeferred(out, this.#store.etcd.revision)
      }
    } else writeKeyValues(out, [])
    const deleted = draft.delete(span)
    writeU53(out.buffer, revisionAt, draft.revision)
    out.u53(deleted)
    return EtcdStatus.OK
  }
}
