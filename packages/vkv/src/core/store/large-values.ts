// Lets a replica move, verify and repair the large values of keys and the large payloads of jobs (PROTOCOL 7 V3, V5). The
// replica knows a payload by its job's name, as it knows a value by its key.
import type { ValueCursor, ValueRef, ValueTable } from '@coppice/replica'
import { ETCD_FORMAT, locateValues, MERGING_FORMAT, QUEUES_FORMAT } from '../table/capture.ts'
import type { Table } from '../table/table.ts'
import type { KeyStore } from './key-store.ts'
import { STREAM_KEYS } from '../wire/changes.ts'

/** One step of a walk ends after this many keys or bytes, which takes a few milliseconds. */
const STEP_KEYS = 4_096
const STEP_BYTES = 512 * 1024

export function largeValuesOf(store: () => KeyStore, neededBy: ValueTable['neededBy']): ValueTable {
  return {
    stream: STREAM_KEYS,
    neededBy,
    move(after) {
      const { keys, valueTables } = store()
      const found: [Table, Uint8Array][] = []
      const cursor = walk(valueTables, after, (table, handle) => {
        const isResident = table.valueLengthOf(handle) >= table.values!.minBytes && !table.referenceOf(handle)
        return isResident && found.push([table, table.keyOf(handle)]) > 0
      })
      for (const [table, key] of found) table.relocate(key)
      for (const table of valueTables) table.trim()
      return keys.values!.residentBytes === 0 ? undefined : cursor
    },
    list: (after, from, to, found) =>
      walk(store().valueTables, after, (table, handle) => {
        const value = table.referenceOf(handle)
        if (value === undefined || value.address < from || value.address >= to) return false
        return found.push({ ...value, key: table.keyOf(handle), version: table.versionOf(handle) }) > 0
      }),
    find(key, version) {
      for (const table of store().valueTables) {
        const handle = table.find(key, 0, key.length)
        if (handle !== 0 && table.versionOf(handle) === version) return placeOf(table, handle)
      }
      return undefined
    },
    rewrite(key, value) {
      const { keys, jobs } = store()
      const handle = jobs.payloads.find(key, 0, key.length)
      const payload = handle === 0 ? undefined : jobs.payloads.referenceOf(handle)
      const isPayload = payload?.length === value.length && keys.values!.matches(payload, value, 0)
      const table = isPayload ? jobs.payloads : keys
      table.relocate(key, value)
    },
    deleteIf(key, isLost) {
      const { history, keys, jobs } = store()
      const lostIn = (table: Table): number => {
        const handle = table.find(key, 0, key.length)
        return handle !== 0 && isLost(placeOf(table, handle)) ? handle : 0
      }
      const payload = lostIn(jobs.payloads)
      if (payload !== 0) {
        const version = jobs.payloads.versionOf(payload)
        jobs.at(Math.max(jobs.payloads.lastDelete, jobs.rows.table.lastDelete, version), 0, history.journal)
        jobs.remove(key, jobs.rows.job(key)!)
        return true
      }
      const handle = lostIn(keys)
      if (handle === 0) return false
      // No entry deletes the key. This index leaves the store's revision as it is.
      const index = Math.max(keys.lastDelete, keys.versionOf(handle))
      store().remove(handle, index, key, 0, key.length, history.journal)
      return true
    },
    locate(piece) {
      const { keys, valueTables, tables, etcdTables, mergingTables, firstTables } = store()
      const byFormat = { [QUEUES_FORMAT]: tables, [ETCD_FORMAT]: etcdTables, [MERGING_FORMAT]: mergingTables }
      const tablesIn = (format: number): number => (byFormat[format as keyof typeof byFormat] ?? firstTables).length
      const numbers = valueTables.map((table) => tables.indexOf(table))
      return locateValues(piece, keys.values!.minBytes, numbers, tablesIn)
    },
  }
}

function placeOf(table: Table, handle: number): ValueRef | Uint8Array {
  return table.referenceOf(handle) ?? table.valueOf(handle)
}

/** Takes one step. `visit` returns whether it uses the record's value. A cursor is `u8 table · last key`. */
function walk(
  tables: readonly Table[],
  after: ValueCursor,
  visit: (table: Table, handle: number) => boolean,
): ValueCursor {
  let cursor: ValueCursor
  let count = 0
  let bytes = 0
  // A scrub stores its cursor. That of 0.10.0 is only a key, and restarts the walk.
  let from = after !== undefined && after[0]! < tables.length ? after : Uint8Array.of(0)
  for (let number = from[0]!; number < tables.length && cursor === undefined; from = Uint8Array.of(++number)) {
    const table = tables[number]!
    table.scan(from, 1, from.length, from.length > 1, (handle) => {
      if (visit(table, handle)) bytes += table.valueLengthOf(handle)
      if (++count === STEP_KEYS || bytes >= STEP_BYTES) cursor = Uint8Array.of(number, ...table.keyOf(handle))
      return cursor === undefined
    })
  }
  return cursor
}
