// What a key was, one version after the other, newest first, as far back as its changes are known.
import { MAX_PAGE_BYTES, writeU32, type Index, type Millis, type Writer } from '@coppice/protocol'
import type { KeyStore } from '../key-store.js'
import { writeState } from '../wire/past-replies.js'
import { NO_RECORD } from './history-index.js'
import { KEY_MISSING, KeyState } from './key-state.js'

/** Writes those that began before entry `before`; 0: all. */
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
  // Each change ends what the key was before, and begins what it was after.
  const { history, undo } = store
  const newest = history.newestOf(history.keys.find(key, 0, key.length))
  for (let record = newest; record !== NO_RECORD; record = history.previousOf(record)) {
    const index = history.indexOf(record)
    // The log may have dropped a part of the changes of its oldest entry.
    if (index <= undo.oldest || !add(index, undo.timeAt(history.positionOf(record)))) break
    history.read(record, state)
  }
  // When the oldest began is known by its version alone.
  if (!more && state.kind !== KEY_MISSING) add(state.version, 0)
  writeU32(out.buffer, countAt, count)
  out.u8(more ? 1 : 0)
}
