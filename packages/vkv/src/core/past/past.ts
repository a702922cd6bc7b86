// Answers point-in-time queries, other than those of the etcd API (PROTOCOL 9). While the history index is still being
// built, the reply tells the client to ask again, so that building the index does not delay other requests.
import { readU53, type Index, type Millis, type Writer } from '@coppice/protocol'
import type { LogPosition } from '@coppice/replica'
import type { KeyStore } from '../key-store.js'
import { readU16 } from '../wire/operation-parts.js'
import {
  ParsedPastRange,
  QUERY_CHANGED,
  QUERY_GET_AT,
  QUERY_INDEX_AGO,
  QUERY_RANGE_AT,
  QUERY_VERSIONS,
} from '../wire/past-queries.js'
import { PAST_AHEAD, PAST_GONE, PAST_LOOKING, PAST_OK, writeState } from '../wire/past-replies.js'
import { writeChanged } from './changed.js'
import { KeyState } from './key-state.js'
import { readStateAt, writeRangeAt } from './range-at.js'
import { writeVersions } from './versions.js'

/** Answers the valid query at `start`, and returns the newest entry that the answer depends on. */
export function readPast(store: KeyStore, b: Uint8Array, start: number, position: LogPosition, out: Writer): Index {
  const { undo, history } = store
  const now = position.elapsedMs
  const kind = b[start]!
  const index = readU53(b, start + 1)
  if (kind === QUERY_INDEX_AGO) return writeIndexAgo(store, index, position, out)
  const newest = position.nextIndex - 1
  const at = kind === QUERY_VERSIONS ? undo.oldest : index
  if (at > newest) return refuse(PAST_AHEAD, newest, out)
  if (at < undo.oldest) return refuse(PAST_GONE, undo.oldest, out)
  if (!history.catchUp()) return refuse(PAST_LOOKING, 0, out)
  out.u8(PAST_OK)
  if (kind === QUERY_GET_AT || kind === QUERY_VERSIONS) {
    const key = b.subarray(start + 11, start + 11 + readU16(b, start + 9))
    if (kind === QUERY_VERSIONS) {
      writeVersions(store, key, index, now, out)
      return newest
    }
    const state = readStateAt(store, history.keys.find(key, 0, key.length), at, key, new KeyState())
    writeState(state, store.sessions.has(state.session), true, out)
    out.u53(now)
    return at
  }
  const write = kind === QUERY_RANGE_AT ? writeRangeAt : writeChanged
  write(store, at, new ParsedPastRange(b, start), now, out)
  // The reply to `changed` includes the current state of the keys, so it depends on the newest entry.
  return kind === QUERY_CHANGED ? newest : at
}

/** Replies with the index of the log entry that was the newest one `ms` milliseconds ago. */
function writeIndexAgo({ undo }: KeyStore, ms: Millis, { nextIndex, elapsedMs }: LogPosition, out: Writer): Index {
  const found = undo.indexAtTime(elapsedMs - ms, nextIndex - 1)
  if (found === undefined) return refuse(PAST_GONE, undo.oldest, out)
  out.u8(PAST_OK)
  out.u53(found)
  return found
}

function refuse(status: number, index: Index, out: Writer): Index {
  out.u8(status)
  if (status !== PAST_LOOKING) out.u53(index)
  return 0
}
