// Finds the job that a `unique()` query matches without reading all jobs of its name.
//
// A query may match any job of the name, including one that was saved without `unique()`. The first query with a set
// of fields (a shape) therefore registers the shape and indexes the existing jobs. From then on every write of a job
// maintains the index, and checks in its transaction that it has seen the current list of shapes.
//
//   shapes/NAME                   the registered shapes
//   match/SHAPE/VALUES/ID         a job; SHAPE hashes the name and the fields, and VALUES hashes the fields' values
import type { Kv } from '@coppice/vkv'
import { canonicalJson } from './filters.ts'
import { hashOf, type Job, type Keys } from './records.ts'

/**
 * The maximum number of shapes per name, because each shape adds a key for every job. A query with any other shape
 * reads all jobs instead.
 */
const MAX_SHAPES = 8
const MAX_CACHED_NAMES = 10_000
const PAGE_SIZE = 1_000

interface Shape {
  /** Sorted paths, such as `data.user.id`. */
  readonly fields: readonly string[]
  /** False until the jobs that existed before the shape have been indexed. */
  readonly isComplete: boolean
}

interface Shapes {
  readonly version: number
  readonly value: readonly Shape[]
}

/** Maps the paths of fields to the values that they must have. */
export type Query = Readonly<Record<string, unknown>>

/** The changes of the index that go with the write of a job, and the check that they are complete. */
export interface IndexChanges {
  readonly check: readonly [key: string, version: number]
  readonly put: readonly string[]
  readonly delete: readonly string[]
}

const NO_SHAPES: Shapes = { version: 0, value: [] }

export class UniqueIndex {
  readonly #kv: Kv
  readonly #jobs: Kv<string, Job>
  readonly #keys: Keys
  readonly #jobsNamed: (name: string) => AsyncIterable<Job[]>
  readonly #cache = new Map<string, Shapes>()
  /** The shapes whose index this process has compared with the jobs. */
  readonly #verified = new Set<string>()

  constructor(kv: Kv, jobs: Kv<string, Job>, keys: Keys, jobsNamed: (name: string) => AsyncIterable<Job[]>) {
    this.#kv = kv
    this.#jobs = jobs
    this.#keys = keys
    this.#jobsNamed = jobsNamed
  }

  /**
   * Returns the index changes for a write of a job, based on the cached shapes. If the transaction fails, call `reload`
   * before the next attempt.
   */
  changes(name: string, before: Job | undefined, after: Job | undefined): IndexChanges {
    const { version, value: shapes } = this.#cache.get(name) ?? NO_SHAPES
    const [put, remove]: [string[], string[]] = [[], []]
    for (const { fields, isComplete } of shapes) {
      const [from, to] = [before && entryOf(before, fields), after && entryOf(after, fields)]
      if (from !== undefined && from !== to) remove.push(from)
      if (to !== undefined && (from !== to || !isComplete)) put.push(to)
    }
    return { check: [this.#keys.shapes(name), version], put, delete: remove }
  }

  async reload(name: string): Promise<Shapes> {
    const shapes = (await this.#kv.json<Shape[]>().getEntry(this.#keys.shapes(name))) ?? NO_SHAPES
    if (this.#cache.size >= MAX_CACHED_NAMES) for (const table of [this.#cache, this.#verified]) table.clear()
    if (shapes !== NO_SHAPES) this.#cache.set(name, shapes)
    else this.#cache.delete(name)
    return shapes
  }

  /** A job of this name that matches the query, or undefined. */
  async find(name: string, query: Query): Promise<Job | undefined> {
    const fields = Object.keys(query).sort()
    if (!(await this.#prepare(name, fields))) {
      for await (const jobs of this.#jobsNamed(name)) for (const job of jobs) if (matches(job, query)) return job
      return undefined
    }
    const prefix = `${shapePrefix(name, fields)}${queryHash(query)}/`
    for await (const key of this.#kv.keys({ prefix, pageSize: 10 })) {
      const job = await this.#jobs.get(this.#keys.job(key.slice(prefix.length)))
      if (job !== undefined && matches(job, query)) return job
    }
    return undefined
  }

  /** Makes the index of a shape complete. Returns false if the name already has too many shapes. */
  async #prepare(name: string, fields: readonly string[]): Promise<boolean> {
    const prefix = shapePrefix(name, fields)
    if (this.#verified.has(prefix)) return true
    const isThis = (shape: Shape) => shapePrefix(name, shape.fields) === prefix
    const update = (change: (shapes: Shape[]) => Shape[]) =>
      this.#kv.json<Shape[]>().update(this.#keys.shapes(name), (shapes = []) => change(shapes))
    const { value: known } = await this.reload(name)
    if (!known.some(isThis)) {
      if (known.length >= MAX_SHAPES) return false
      await update((shapes) => (shapes.some(isThis) ? shapes : [...shapes, { fields, isComplete: false }]))
    }
    if (known.find(isThis)?.isComplete !== true) {
      await this.#rebuild(name, fields)
      await update((shapes) => shapes.map((shape) => (isThis(shape) ? { fields, isComplete: true } : shape)))
      await this.reload(name)
    } else {
      // A stored index is wrong if the backend of 0.2.0 has added or removed jobs since its shape was last used.
      // Detect that by comparing the number of index entries with the number of jobs.
      const counts = await Promise.all([prefix, this.#keys.name(name)].map((each) => this.#kv.count({ prefix: each })))
      if (counts[0] !== counts[1]) await this.#rebuild(name, fields)
    }
    this.#verified.add(prefix)
    return true
  }

  /** Adds the missing entries of a shape, and removes those that belong to no job. */
  async #rebuild(name: string, fields: readonly string[]): Promise<void> {
    const unclaimed = new Set<string>()
    for await (const key of this.#kv.keys({ prefix: shapePrefix(name, fields), pageSize: PAGE_SIZE }))
      unclaimed.add(key)
    for await (const jobs of this.#jobsNamed(name)) {
      const missing = jobs.map((job) => entryOf(job, fields)).filter((key) => !unclaimed.delete(key))
      if (missing.length > 0) await this.#kv.putMany(missing.map((key) => ({ key, value: '' })))
    }
    for (const key of unclaimed) {
      const jobKey = this.#keys.job(key.slice(key.lastIndexOf('/') + 1))
      const job = await this.#jobs.getEntry(jobKey)
      if (job !== undefined && entryOf(job.value, fields) === key) continue
      // If the job changes meanwhile, the entry stays. That is harmless, because `find` checks each job.
      const txn = this.#kv.txn().check(jobKey, job?.version ?? 0)
      await txn.delete(key).commit()
    }
  }
}

/** Identifies a query, whatever the order of its fields. */
export function queryHash(query: Query): string {
  return hashOf(canonicalJson(query))
}

export function matches(job: Job, query: Query): boolean {
  return Object.entries(query).every(([path, wanted]) => canonicalJson(fieldOf(job, path)) === canonicalJson(wanted))
}

function fieldOf(job: Job, path: string): unknown {
  return path.split('.').reduce<unknown>((value, name) => (value as Record<string, unknown> | null)?.[name], job)
}

function shapePrefix(name: string, fields: readonly string[]): string {
  return `match/${hashOf([name, fields])}/`
}

function entryOf(job: Job, fields: readonly string[]): string {
  const values = Object.fromEntries(fields.map((path) => [path, fieldOf(job, path)]))
  return `${shapePrefix(job.name, fields)}${queryHash(values)}/${job._id}`
}
