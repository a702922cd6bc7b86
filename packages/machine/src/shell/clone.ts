// `structuredClone` for user code. The built-in function cannot read proxies, so views are copied to plain data first.
import { isObject, isPlain, putOwn } from '../core/data/data.ts'
import { inThisRealm } from '../core/data/realm.ts'

const nativeClone = structuredClone

export const cloneState = ((value, options) =>
  inThisRealm(nativeClone(toPlain(value, new Map()), options))) as typeof structuredClone

/**
 * Copies a value, replacing views of the state by ordinary objects. `copies` maps each visited object to its copy,
 * which preserves shared references and cycles as `structuredClone` does.
 */
function toPlain(value: unknown, copies: Map<object, unknown>): unknown {
  if (!isObject(value)) return value
  if (copies.has(value)) return copies.get(value)
  const begin = <T>(copy: T): T => (copies.set(value, copy), copy)
  if (value instanceof Map) {
    const map = begin(new Map())
    for (const [key, each] of value) map.set(toPlain(key, copies), toPlain(each, copies))
    return map
  }
  if (value instanceof Set) {
    const set = begin(new Set())
    for (const each of value) set.add(toPlain(each, copies))
    return set
  }
  if (!Array.isArray(value) && !isPlain(value)) return value
  const copy = begin(Array.isArray(value) ? new Array<unknown>(value.length) : {})
  for (const [name, each] of Object.entries(value)) putOwn(copy, name, toPlain(each, copies))
  return copy
}
