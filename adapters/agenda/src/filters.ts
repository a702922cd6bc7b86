// Selects jobs by the rules of Agenda's own backends.
import type { RemoveJobsOptions } from 'agenda'
import type { Job } from './records.ts'

/** A filter in which every field that is present restricts the result. */
export interface Filter {
  readonly ids?: readonly string[] | undefined
  readonly names?: readonly string[] | undefined
  readonly notNames?: readonly string[] | undefined
  readonly data?: unknown
}

/**
 * Empty strings and empty lists do not count as conditions. `id` overrides `ids`, and `name` overrides `names`, which
 * overrides `notNames`.
 */
export function filterOf({ id, ids, name, names, notNames, data }: RemoveJobsOptions): Filter {
  const listOf = (one: unknown, many: readonly unknown[] | undefined) =>
    one ? [String(one)] : many?.length ? [...new Set(many.map(String))] : undefined
  const wanted = listOf(name, names)
  return { ids: listOf(id, ids), names: wanted, notNames: wanted ? undefined : listOf(undefined, notNames), data }
}

/** Whether the filter has no condition. A query then returns all jobs, but a change applies to none. */
export function isEmpty(filter: Filter): boolean {
  return Object.values(filter).every((condition) => condition === undefined)
}

export function passes(job: Job, { names, notNames, data }: Filter): boolean {
  if (names?.includes(job.name) === false || notNames?.includes(job.name) === true) return false
  return data === undefined || contains(job.data === undefined ? {} : job.data, data)
}

/**
 * Whether stored data matches a filter. An object matches if all its fields do. Anything else must be equal as JSON,
 * which is how dates and ids are stored.
 */
function contains(data: unknown, wanted: unknown): boolean {
  const plain = hasToJson(wanted) ? wanted.toJSON() : wanted
  if (!isRecord(plain)) return canonicalJson(data) === canonicalJson(plain)
  return isRecord(data) && Object.entries(plain).every(([field, value]) => contains(data[field], value))
}

/** JSON in which the order of an object's fields does not depend on the order in which they were set. */
export function canonicalJson(value: unknown): string | undefined {
  const sorted = (record: object) => Object.fromEntries(Object.entries(record).sort(([a], [b]) => (a < b ? -1 : 1)))
  return JSON.stringify(value, (_, each: unknown) => (isRecord(each) ? sorted(each) : each))
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function hasToJson(value: unknown): value is { toJSON(): unknown } {
  return isRecord(value) && typeof value['toJSON'] === 'function'
}
