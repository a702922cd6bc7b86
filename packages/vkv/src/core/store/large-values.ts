// Lets a replica move, verify and repair the large values of the keys (PROTOCOL 7 V3, V5).
import { EMPTY_BYTES } from '@coppice/protocol'
import type { ValueCursor, ValueTable } from '@coppice/replica'
import { ETCD_FORMAT, locateValues, MERGING_FORMAT } from '../table/capture.js'
import type { Table } from '../table/table.js'
import type { KeyStore } from './key-store.js'
import { STREAM_KEYS } from '../wire/changes.js'

/** One step of a walk ends after this many keys or bytes, which takes a few milliseconds. */
const STEP_KEYS = 4_096
const STEP_BYTES = 512 * 1024

export function largeValuesOf(store: () => KeyStore, neededBy: ValueTable['neededBy']): ValueTable {
  return {
    stream: STREAM_KEYS,
    neededBy,
    move(after) {
      const { keys } = store()
      const found: Uint8Array[] = []
      const cursor = walk(keys, after, (handle) => {
        const isResident = keys.valueLengthOf(handle) >= keys.values!.minBytes && !keys.referenceOf(handle)
        return isResident && found.push(keys.keyOf(handle)) > 0
      })
      for (const key of found) keys.relocate(key)
      keys.trim()
      return keys.values!.residentBytes === 0 ? undefined : cursor
    },
    list(after, from, to, found) {
      const { keys } = store()
      return walk(keys, after, (handle) => {
        const value = keys.referenceOf(handle)
        if (value === undefined || value.address < from || value.address >= to) return false
        return found.push({ ...value, key: keys.keyOf(handle), version: keys.versionOf(handle) }) > 0
      })
    },
    find(key, version) {
      const { keys } = store()
      const handle = keys.find(key, 0, key.length)
      if (handle === 0 || keys.versionOf(handle) !== version) return undefined
      return keys.referenceOf(handle) ?? keys.valueOf(handle)
    },
    rewrite: (key, value) => store().keys.relocate(key, value),
    deleteIf(key, isLost) {
      const { history, keys } = store()
      const handle = keys.find(key, 0, key.length)
      if (handle === 0 || !isLost(keys.referenceOf(handle) ?? keys.valueOf(handle))) return false
      // No entry deletes the key. This index leaves the store's revision as it is.
      const index = Math.max(keys.lastDelete, keys.versionOf(handle))
      store().remove(handle, index, key, 0, key.length, history.journal)
      return true
    },
    locate(piece) {
      const { keys, tables, mergingTables, firstTables } = store()
      const tablesIn = (format: number): number =>
        (format === ETCD_FORMAT ? tables : format === MERGING_FORMAT ? mergingTables : firstTables).length
      return locateValues(piece, keys.values!.minBytes, tablesIn)
    },
  }
}

/** Takes one step. `visit` returns whether it uses the record's value. */
function walk(keys: Table, after: ValueCursor, visit: (handle: number) => boolean): ValueCursor {
  let cursor: ValueCursor
  let count = 0
  let bytes = 0
  keys.scan(after ?? EMPTY_BYTES, 0, after?.length ?? 0, after !== undefined, (handle) => {
    if (visit(handle)) bytes += keys.valueLengthOf(handle)
    if (++count === STEP_KEYS || bytes >= STEP_BYTES) cursor = keys.keyOf(handle)
    return cursor === undefined
  })
  return cursor
}
