// Lists the versions of a key, newest first, as far back as the history reaches.
import { MAX_PAGE_BYTES, readU53, writeU32, type Index, type Millis, type Writer } from '@coppice/protocol'
import { UNDO } from '@coppice/replica'
import { KeyState } from '../../store/history/key-state.ts'
import type { Searches } from '../../store/history/searches.ts'
import type { KeyStore } from '../../store/key-store.ts'
import { KEY_MISSING } from '../../wire/replies/past-replies.ts'
import { writeState } from './page.ts'

/**
 * Encodes the versions that were written before entry `before`, which may be Infinity. Returns false, and writes
 * nothing, if the query must be repeated.
 */
export function writeVersions(
  store: KeyStore,
  searches: Searches,
  key: Uint8Array,
  before: Index,
  now: Millis,
  out: Writer,
): boolean {
  const { oldest } = store.history
  const found = searches.changesOf(key, before)
  const state = found && searches.stateAt(key, Math.max(before - 1, oldest), new KeyState())
  if (found === undefined || state === undefined) return false
  searches.forget(found)
  // A client subtracts a version's time from this one. All are shifted, so that the difference includes the pauses.
  const uncounted = store.history.uncounted()
  const shiftMs = uncounted(0).leastMs
  out.u53(now + shiftMs)
  const countAt = out.grow(4)
  const first = out.length
  let count = 0
  let more = false
  const add = (index: Index, time: Millis): boolean => {
    more = count > 0 && out.length - first + state.valueLength > MAX_PAGE_BYTES
    if (more) return false
    count++
    out.u53(index)
    out.u53(time)
    writeState(state, store.sessions.has(state.session), true, out)
    return true
  }
  // Each change ends the key's previous version and starts the next one. Some changes of the oldest entry may be gone.
  const changes = found.changes.filter(({ index }) => index > oldest)
  for (const { index, undo, stored } of changes) {
    if (!add(index, readU53(undo, UNDO.time) + shiftMs - uncounted(index).leastMs)) break
    state.previous(undo, 0, undo.length, stored)
  }
  more ||= !found.isComplete && changes.length === found.changes.length
  // For the oldest version only the index is known, not the time.
  if (!more && state.kind !== KEY_MISSING && state.version < before) add(state.version, 0)
  writeU32(out.buffer, countAt, count)
  out.u8(more ? 1 : 0)
  return true
}
