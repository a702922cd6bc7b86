// Answers point-in-time queries, other than those of the etcd API (PROTOCOL 9). While the search of the journal is
// incomplete, the reply tells the client to ask again, so that searching does not delay other requests.
import { readU53, type Index, type Millis, type Writer } from '@coppice/protocol'
import type { LogPosition } from '@coppice/replica'
import { KeyState } from '../../store/history/key-state.ts'
import { keyAfter } from '../../store/history/range-search.ts'
import type { KeyStore } from '../../store/key-store.ts'
import { readU16 } from '../../wire/operation-parts.ts'
import {
  ParsedPastRange,
  QUERY_GET_AT,
  QUERY_INDEX_AGO,
  QUERY_RANGE_AT,
  QUERY_VERSIONS,
} from '../../wire/queries/past-queries.ts'
import { PAST_AHEAD, PAST_GONE, PAST_LOOKING, PAST_OK, QUEUED_PAUSE_MS } from '../../wire/replies/past-replies.ts'
import { writeState } from './page.ts'
import { writeChanged, writeRangeAt } from './range-at.ts'
import { writeVersions } from './versions.ts'

/** Answers the valid query at `start`, and returns the newest entry that the answer depends on. */
export function readPast(store: KeyStore, b: Uint8Array, start: number, position: LogPosition, out: Writer): Index {
  const head = out.length
  out.u8(PAST_OK)
  const result = writeResult(store, b, start, position, out)
  if (typeof result === 'number') return result
  store.keys.rewind(out, head)
  out.u8(result?.status ?? PAST_LOOKING)
  if (result !== undefined) out.u53(result.index)
  else if (store.searches.isQueued) out.u8(QUEUED_PAUSE_MS)
  return 0
}

/** Returns the newest entry that the result depends on, a refusal, or undefined if the query must be repeated. */
function writeResult(
  store: KeyStore,
  b: Uint8Array,
  start: number,
  { nextIndex, elapsedMs: now }: LogPosition,
  out: Writer,
): Index | { readonly status: number; readonly index: Index } | undefined {
  const searches = store.searches.beginQuery(now)
  const kind = b[start]!
  const at = readU53(b, start + 1)
  const newest = nextIndex - 1
  const gone = { status: PAST_GONE, index: store.history.oldest }
  const keyOf = (): Uint8Array => b.subarray(start + 11, start + 11 + readU16(b, start + 9))
  if (kind === QUERY_VERSIONS)
    return writeVersions(store, searches, keyOf(), at || Infinity, now, out) ? newest : undefined
  if (kind === QUERY_INDEX_AGO) {
    const uncounted = store.history.uncounted()
    const { restoredIndex = 0 } = store.history.journal.chronology ?? {}
    const least = (index: Index): Millis => uncounted(index).leastMs
    const most = (index: Index): Millis => uncounted(index).mostMs
    // Log time misses only a small part of an ordinary outage, but all the time before a restore.
    const likely = (index: Index): Millis =>
      most(index) === Infinity && index > restoredIndex ? least(index) : most(index)
    const bounds: Index[] = []
    for (const pausedMs of [least, most, likely]) {
      const found = searches.beginQuery(now).newestChange((index, time) => now - time + pausedMs(index) >= at)
      if (typeof found !== 'number') return found && gone
      bounds.push(found)
    }
    for (const bound of bounds) out.u53(bound)
    return Math.max(...bounds)
  }
  if (at > newest) return { status: PAST_AHEAD, index: newest }
  if (at < gone.index) return gone
  const { chronology } = store.history.journal
  if (chronology?.isSkipped(at) === true) return { status: PAST_GONE, index: chronology.restoredIndex }
  if (kind === QUERY_GET_AT) {
    const state = searches.stateAt(keyOf(), at, new KeyState())
    if (state === undefined) return undefined
    writeState(state, store.sessions.has(state.session), true, out)
    out.u53(now)
    return at
  }
  const query = new ParsedPastRange(b, start)
  const bounds = { start: query.behindStart ? keyAfter(query.start) : query.start, end: query.end }
  const search = searches.rangeAt(at, bounds, query.reverse)
  if (search === undefined) return undefined
  const write = kind === QUERY_RANGE_AT ? writeRangeAt : writeChanged
  write(store, { query, bounds, search }, now, out)
  // The differences include the current state of the keys, so they depend on the newest entry.
  return kind === QUERY_RANGE_AT ? at : newest
}
