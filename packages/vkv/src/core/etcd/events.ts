// Reads watch events from the journal. A record holds the key's state before and after the change, so the events are
// read in sequence, however old they are.
import {
  CHANGE_HEADER_BYTES,
  changeKind,
  changeTopicEnd,
  EMPTY_BYTES,
  MAX_ETCD_EVENT_PAGE_BYTES,
  writeU32,
  type Index,
  type Writer,
} from '@coppice/protocol'
import { UNDO } from '@coppice/replica'
import { readMeta } from '../store/etcd-state.js'
import { KeyState } from '../store/history/key-state.js'
import type { Searches } from '../store/history/searches.js'
import type { KeyStore } from '../store/key-store.js'
import { countWork, VISIT_WORK } from '../table/work.js'
import { CHANGE_PUT } from '../wire/changes.js'
import { spanContains, spanOf, type KeyValue } from '../wire/etcd/model.js'
import { EVENT_DELETE, EVENT_HAS_PREVIOUS, writeKeyValue } from '../wire/etcd/replies.js'
import type { EventsQuery } from '../wire/etcd/requests.js'
import { isReserved } from '../wire/etcd/reserved-keys.js'
import { KEY_MISSING } from '../wire/past-replies.js'
import { pastKeyValue } from './past-view.js'

/** One page examines at most this many records, which takes a few milliseconds. */
const MAX_RECORDS_PER_PAGE = 32_768

const state = new KeyState()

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
      const after = isPut ? keyAfter(b, undoAt, key, b.subarray(keyEnd, end), found) : undefined
      const before = query.prevKv ? stateBefore(searches, state.previous(b, undoAt, start), key, found, after) : null
      if (before === undefined) return false
      const previous = before === null ? undefined : pastKeyValue(before, key)
      const modRevision = found + offset
      out.u8((isPut ? 0 : EVENT_DELETE) | (previous === undefined ? 0 : EVENT_HAS_PREVIOUS))
      writeKeyValue(out, after ?? { key, value: EMPTY_BYTES, createRevision: 0, modRevision, version: 0, lease: 0n })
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
