// An instance of a class, such as a date of luxon, may keep a local time, with which a command goes on in UTC. Such parts
// of an input are therefore created in UTC, whereas its data is parsed in the caller's time zone.
import { isObject, isPlain } from '../data/data.js'
import { isDate } from '../data/dates.js'

/** Returns `local` with the instances of `parseInUtc`, which is called only if there are any. */
export function withUtcInstances(local: unknown, parseInUtc: () => unknown): unknown {
  return hasInstance(local) ? combine(local, parseInUtc()) : local
}

/** A circular part is no data either. */
function hasInstance(part: unknown, ancestors: readonly unknown[] = []): boolean {
  if (!isObject(part) || isDate(part) || part instanceof Uint8Array) return false
  const isCollection = Array.isArray(part) || part instanceof Map || part instanceof Set
  if (!(isCollection || isPlain(part)) || ancestors.includes(part)) return true
  const path = [...ancestors, part]
  return (isCollection ? [...part] : Object.values(part)).some((each) => hasInstance(each, path))
}

/** A container whose entries cannot be paired is taken from `utc` as a whole. */
function combine(local: unknown, utc: unknown, ancestors: readonly unknown[] = []): unknown {
  if (!hasInstance(local)) return local
  if (!isObject(local) || !isObject(utc) || ancestors.includes(local)) return utc
  if (!(Array.isArray(local) || isPlain(local)) || Object.keys(local).join() !== Object.keys(utc).join()) return utc
  const path = [...ancestors, local]
  const entries = Object.entries(local).map(([name, part]) => [name, combine(part, Reflect.get(utc, name), path)])
  return Array.isArray(local) ? entries.map(([, part]) => part) : Object.fromEntries(entries)
}
