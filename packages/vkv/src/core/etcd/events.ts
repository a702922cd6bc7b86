// Reads watch events from the journal. A record holds the key's state before and after the change, so the events are
// read in sequence, however old they are. Watches get them through a view. The query serves what a view cannot.
import {
  CHANGE_HEADER_BYTES,
  changeIndex,
  changeKind,
  changeTopicEnd,
  EMPTY_BYTES,
  MAX_ETCD_EVENT_PAGE_BYTES,
  writeChangeHeader,
  writeU32,
  type Index,
  type Writer,
} from '@coppice/protocol'
import { UNDO, type ChangeForm, type Journal, type WatchView } from '@coppice/replica'
import { readMeta } from '../store/etcd-state.ts'
import { KeyState } from '../store/history/key-state.ts'
import type { Searches } from '../store/history/searches.ts'
import type { KeyStore } from '../store/key-store.ts'
import { StoredValue } from '../store/stored-value.ts'
import { countWork, VISIT_WORK } from '../table/work.ts'
import { CHANGE_PUT, STREAM_KEYS } from '../wire/changes.ts'
import { CHANGE_EVENT, CHANGE_UNRESOLVED, decodeEventFilter, writeEvent } from '../wire/etcd/events.ts'
import { spanContains, spanOf, type KeyValue } from '../wire/etcd/model.ts'
import { EVENT_DELETE, EVENT_HAS_PREVIOUS, writeKeyValue } from '../wire/etcd/replies.ts'
import type { EventsQuery } from '../wire/etcd/requests.ts'
import { isReserved } from '../wire/etcd/reserved-keys.ts'
import { KEY_MISSING } from '../wire/replies/past-replies.ts'
import { pastKeyValue } from './past-view.ts'

/** One page examines at most this many records, which takes a few milliseconds. */
const MAX_RECORDS_PER_PAGE = 32_768

const state = new KeyState()

/** Returns the decoder of watch views. `offsetOf` returns the difference between a revision and its index. */
export function eventViews(
  offsetOf: () => number,
  journalOf: () => Journal,
): (stream: number, view: Uint8Array) => WatchView | undefined {
  const [plain, withPrevious] = [eventForm(offsetOf, journalOf, false), eventForm(offsetOf, journalOf, true)]
  return (stream, view) => {
    const filter = stream === STREAM_KEYS ? decodeEventFilter(view) : undefined
    if (filter === undefined) return undefined
    const span = spanOf(filter)
    return (b, start) => {
      const keyStart = start + CHANGE_HEADER_BYTES
      const keyEnd = changeTopicEnd(b, start)
      if (changeKind(b, start) === CHANGE_PUT ? filter.noPut : filter.noDelete) return undefined
      if (!spanContains(span, b, keyStart, keyEnd) || isReserved(b, keyStart, keyEnd)) return undefined
      return filter.prevKv && changeIndex(b, start) !== filter.compactedAt ? withPrevious : plain
    }
  }
}

function eventForm(offsetOf: () => number, journalOf: () => Journal, withPrevious: boolean): ChangeForm {
  return (out, b, start, end, undoAt) => {
    const index = changeIndex(b, start)
    const revision = index + offsetOf()
    const isPut = changeKind(b, start) === CHANGE_PUT
    const isCold = withPrevious && !journalOf().fillHoleBefore(b, start)
    const before = withPrevious && undoAt < start ? state.previous(b, undoAt, start, undefined) : undefined
    // The record may lack its undo part or its previous value, or the same transaction may have changed the key before.
    const isResolved = undoAt < start ? !isCold && before?.version !== index : !isPut && !withPrevious
    const at = out.grow(CHANGE_HEADER_BYTES)
    out.u53(revision)
    const payloadAt = out.length
    if (isResolved) {
      const keyEnd = changeTopicEnd(b, start)
      const key = b.subarray(start + CHANGE_HEADER_BYTES, keyEnd)
      const kv = isPut ? keyAfter(b, undoAt, key, b.subarray(keyEnd, end), index) : deleted(key, revision)
      writeEvent(out, { type: isPut ? 0 : EVENT_DELETE, kv, prevKv: before && pastKeyValue(before, key) })
    }
    const kind = isResolved ? CHANGE_EVENT : CHANGE_UNRESOLVED
    writeChangeHeader(out.buffer, at, index, STREAM_KEYS, kind, 8, out.length - payloadAt)
  }
}

/**
 * Writes one page of events, followed by the position at which the next page starts: a revision, and the number of its
 * key changes that have been passed. Returns false if the query must be repeated, because it has made no progress.
 */
export function writeEvents(store: KeyStore, searches: Searches, query: EventsQuery, out: Writer): boolean {
  const { journal } = store.history
  const { offset, revision } = store.etcd
  const span = spanOf(query)
  const first = query.from - offset
  const last = (query.to === 0 ? revision : Math.min(query.to, revision)) - offset
  // The changes of one entry may fill many blocks, which need not be read to be skipped.
  let toSkip = query.skip
  let number = journal.findBlock((block) => block.undoIndex >= first)
  for (let block = journal.blocks[number]; block?.undoIndex === first && toSkip >= block.undoCount;) {
    toSkip -= block.undoCount
    block = journal.blocks[++number]
  }
  let index = first
  let skip = query.skip
  const hasAdvanced = (): boolean => index > first || skip > query.skip
  let count = 0
  let examined = 0
  const countAt = out.grow(4)
  const from = journal.blocks[number]?.at ?? journal.end
  const stop = journal.scan(from, journal.end, Infinity, (b, start, end, found, undoAt) => {
    countWork(VISIT_WORK)
    if (found < first || (found === first && undoAt < start && toSkip-- > 0)) return true
    if (found > index) [index, skip] = [found, 0]
    const isFull = examined++ > MAX_RECORDS_PER_PAGE || out.length - countAt > MAX_ETCD_EVENT_PAGE_BYTES
    if (found > last || (isFull && hasAdvanced())) return false
    if (undoAt === start) return true
    const [keyStart, keyEnd] = [start + CHANGE_HEADER_BYTES, changeTopicEnd(b, start)]
    const isPut = changeKind(b, start) === CHANGE_PUT
    const isWanted = !(isPut ? query.noPut : query.noDelete) && spanContains(span, b, keyStart, keyEnd)
    if (isWanted && !isReserved(b, keyStart, keyEnd)) {
      const key = b.subarray(keyStart, keyEnd)
      const hole = journal.holeBefore(b, end)
      const value = hole
        ? journal.values!.job.read({ ...hole, key: key.slice(), version: found })
        : b.subarray(keyEnd, end)
      const after = isPut ? keyAfter(b, undoAt, key, value, found) : undefined
      const replaced = query.prevKv && state.previous(b, undoAt, start, StoredValue.before(journal, b, undoAt, start))
      const before = replaced ? stateBefore(searches, replaced, key, found, after) : null
      if (before === undefined) return false
      // V7: a previous value that is lost is left out, as a compacted one is.
      const isLost = before?.stored !== undefined && journal.values!.lostInHistory.has(before.stored.reference.address)
      const previous = before === null || isLost ? undefined : pastKeyValue(before, key)
      out.u8((isPut ? 0 : EVENT_DELETE) | (previous === undefined ? 0 : EVENT_HAS_PREVIOUS))
      writeKeyValue(out, after ?? deleted(key, found + offset))
      if (previous !== undefined) writeKeyValue(out, previous)
      count++
    }
    skip++
    return true
  })
  const next = stop === journal.end ? Infinity : journal.indexAt(stop)
  if (next > index) [index, skip] = [next, 0]
  if (index <= last && !hasAdvanced()) {
    if (!journal.isLoaded(stop)) journal.wanted = stop
    return false
  }
  writeU32(out.buffer, countAt, count)
  out.u53(index > last ? Math.max(query.from, last + 1 + offset) : index + offset)
  out.u53(index > last ? 0 : skip)
  return true
}

function deleted(key: Uint8Array, modRevision: number): KeyValue {
  return { key, value: EMPTY_BYTES, createRevision: 0, modRevision, version: 0, lease: 0n }
}

function keyAfter(b: Uint8Array, undoAt: number, key: Uint8Array, value: Uint8Array, index: Index): KeyValue {
  const kv = { key, value, createRevision: index, modRevision: index, version: 1, lease: 0n }
  if (b[undoAt + UNDO.extensionLength]! > 0) readMeta(b, undoAt + UNDO.head, kv)
  return kv
}

/**
 * Returns the state that an event shows as the previous one, null for none, or undefined if it has not been found yet.
 * One transaction can change a key twice. Both events then show the state from before the transaction, except for a put
 * that recreates the key.
 */
function stateBefore(
  searches: Searches,
  replaced: KeyState,
  key: Uint8Array,
  index: Index,
  after: KeyValue | undefined,
): KeyState | null | undefined {
  if (replaced.kind === KEY_MISSING || replaced.version !== index) return replaced
  if (after !== undefined && after.createRevision === after.modRevision) return null
  return searches.stateAt(key, index - 1, replaced)
}
