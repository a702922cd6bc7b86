// Lists the versions of a key, newest first, as far back as the history reaches.
import { MAX_PAGE_BYTES, writeU32, type Index, type Millis, type Writer } from '@coppice/protocol'
import type { KeyStore } from '../key-store.js'
import { writeState } from '../wire/past-replies.js'
import { NO_RECORD } from './history-index.js'
import { KEY_MISSING, KeyState } from './key-state.js'

/** Encodes the versions that were written before entry `before`, or all versions if `before` is 0. */
export function writeVersions(store: KeyStore, key: Uint8Array, before: Index, now: Millis, out: Writer): void {
  const state = new KeyState().present(store, store.keys.find(key, 0, key.length), key, 0, key.length)
  out.u53(now)
  const countAt = out.grow(4)
  const first = out.length
  let count = 0
  let more = false
  const add = (index: Index, time: Millis): boolean => {
    if (before !== 0 && index >= before) return true
    more = count > 0 && out.length - first + state.valueLength > MAX_PAGE_BYTES
    if (more) return false
    count++
    out.u53(index)
    out.u53(time)
    writeState(state, store.sessions.has(state.session), true, out)
    return true
  }
  // Each change ends the key's previous version and starts the next one.
  const { history, undo } = store
  const newest = history.newestOf(history.keys.find(key, 0, key.length))
  for (let record = newest; record !== NO_RECORD; record = history.previousOf(record)) {
    const index = history.indexOf(record)
    // Stop at the undo log's oldest entry, because some changes of that entry may have been dropped.
    if (index <= undo.oldest || !add(index, undo.timeAt(history.positionOf(record)))) break
    history.read(record, state)
  }
  // For the oldest version only the index is known, not the time.
  if (!more && state.kind !== KEY_MISSING) add(state.version, 0)
  writeU32(out.buffer, countAt, count)
  out.u8(more ? 1 : 0)
}
