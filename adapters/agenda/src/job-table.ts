// Reads and writes jobs together with their index entries. Each write is one transaction that checks the job's version,
// so only one process can lock a job.
import type { Kv, KvEntry } from '@coppice/vkv'
import { passes, type Filter } from './filters.ts'
import { isBy, jobCodec, Keys, type Job } from './records.ts'
import { SerialQueues } from './serial-queues.ts'
import { queryHash, UniqueIndex, type Query } from './unique-index.ts'

/** The number of jobs that are read at a time. */
const PAGE_SIZE = 1_000

/** Returns the changed job, `'remove'`, or undefined to leave the job as it is. */
export type Change = (job: Job) => Job | 'remove' | undefined

export class JobTable {
  readonly #kv: Kv
  readonly #jobs: Kv<string, Job>
  readonly #keys: Keys
  readonly #unique: UniqueIndex
  readonly #queues = new SerialQueues()

  constructor(kv: Kv, prefix: string) {
    this.#kv = kv.prefix(prefix)
    this.#jobs = this.#kv.with(jobCodec)
    this.#keys = new Keys(prefix)
    this.#unique = new UniqueIndex(this.#kv, this.#jobs, this.#keys, (name) => this.#named(name))
  }

  get(id: string): Promise<Job | undefined> {
    return this.#jobs.get(this.#keys.job(id))
  }

  /** The jobs that pass the filter, in pages. */
  async *select(filter: Filter): AsyncGenerator<Job[], void> {
    for await (const jobs of this.#candidates(filter)) yield jobs.filter((job) => passes(job, filter))
  }

  /** The distinct names of all jobs. */
  async names(): Promise<string[]> {
    const names: string[] = []
    // Each step jumps from the first job of one name to the first job of the next.
    for (let start: string | undefined = this.#keys.names; start !== undefined;) {
      const range: AsyncIterable<string> = this.#kv.keys({ prefix: this.#keys.names, start, limit: 1 })
      start = undefined
      for await (const key of range) {
        const { name: plainName, id, after } = this.#keys.parseOfName(key)
        const name = plainName ?? (await this.get(id))?.name
        if (name !== undefined) names.push(name)
        // If the job was removed meanwhile, its name is unknown, so continue with the next key instead of the next
        // name.
        start = name === undefined ? `${key}\0` : after
      }
    }
    return names.sort()
  }

  /** The number of enabled jobs that are due by `at`. Only the locked ones are read. */
  async countDue(at: Date): Promise<number> {
    const counts = (await this.names()).map((name) => this.#kv.count(this.#keys.until('due', name, at)))
    const waiting = (await Promise.all(counts)).reduce((sum, count) => sum + count, 0)
    const locked: string[] = []
    for await (const { value: id } of this.#kv.range({ prefix: 'held/' })) locked.push(id)
    return waiting + (await this.#getMany(locked)).filter((job) => isBy(job.nextRunAt, at)).length
  }

  /** Applies `change` to the first job that it accepts, among those that are due or were locked by the given times. */
  takeFirst(name: string, dueBy: Date, lockedBy: Date, change: Change): Promise<Job | undefined> {
    return this.#queues.run(`next ${name}`, async () => {
      // Jobs with expired locks come first: they were due before the jobs that still wait.
      for (const span of [this.#keys.until('held', name, lockedBy), this.#keys.until('due', name, dueBy)]) {
        for await (const { value: id } of this.#kv.range({ ...span, pageSize: 10 })) {
          const taken = await this.change(id, change)
          if (taken !== undefined) return taken
        }
      }
      return undefined
    })
  }

  /** Returns the changed or removed job, or undefined if the job is missing or `change` has left it as it is. */
  change(id: string, change: Change): Promise<Job | undefined> {
    return this.#queues.run(`job ${id}`, async () => {
      for (;;) {
        const before = await this.#jobs.getEntry(this.#keys.job(id))
        const changed = before && change(before.value)
        if (before === undefined || changed === undefined) return undefined
        const after = changed === 'remove' ? undefined : asStored(changed)
        if (await this.#write(before.value, before, after)) return after ?? before.value
      }
    })
  }

  async insert(job: Job): Promise<Job> {
    const stored = asStored(job)
    for (;;) if (await this.#write(stored, undefined, stored)) return stored
  }

  /** Applies `update` to a job of this name that matches the query. If there is none, inserts `create()`. */
  upsert(
    name: string,
    query: Query,
    create: () => Job,
    update: (id: string) => Promise<Job | undefined>,
  ): Promise<Job> {
    // For jobs of type `single`, which all processes save when they start, the key is the one that earlier releases
    // use.
    const isSingle = queryHash(query) === queryHash({ type: 'single' })
    const gate = this.#keys.one(name, isSingle ? 'single' : queryHash(query))
    return this.#queues.run(gate, async () => {
      for (;;) {
        const gateVersion = (await this.#kv.getEntry(gate))?.version ?? 0
        const present = await this.#unique.find(name, query)
        if (present !== undefined) {
          const updated = await update(present._id)
          if (updated !== undefined) return updated
          continue
        }
        // If two processes both found no job, only one of them succeeds in writing the `gate` key. The other searches
        // again.
        const job = asStored(create())
        const txn = this.#kv.txn().dynamic().check(gate, gateVersion).put(gate, job._id, { ttl: '1m' })
        if (await this.#write(job, undefined, job, txn)) return job
      }
    })
  }

  /** Replaces `before` with `after`; `job` is one of them. Returns false if another write came first. */
  async #write(
    job: Job,
    before: KvEntry<string, Job> | undefined,
    after: Job | undefined,
    txn = this.#kv.txn().dynamic(),
  ): Promise<boolean> {
    const keys = this.#keys
    const [from, to] = [before && keys.queued(before.value), after && keys.queued(after)]
    const unique = this.#unique.changes(job.name, before?.value, after)
    txn.check(keys.job(job._id), before?.version ?? 0).check(...unique.check)
    for (const key of unique.delete) txn.delete(key)
    for (const key of unique.put) txn.put(key, '')
    if (from !== undefined && from !== to) txn.delete(from)
    if (to !== undefined && from !== to) txn.put(to, job._id)
    if (before === undefined) txn.put(keys.ofName(job), '')
    if (after === undefined) txn.delete(keys.ofName(job)).delete(keys.job(job._id))
    else txn.in(this.#jobs).put(keys.job(job._id), after)
    const { ok } = await txn.commit()
    if (!ok) await this.#unique.reload(job.name)
    return ok
  }

  async *#candidates({ ids, names, notNames }: Filter): AsyncGenerator<Job[], void> {
    if (ids !== undefined)
      for (let at = 0; at < ids.length; at += PAGE_SIZE) yield await this.#getMany(ids.slice(at, at + PAGE_SIZE))
    else
      for (const name of names ?? (await this.names())) if (notNames?.includes(name) !== true) yield* this.#named(name)
  }

  async *#named(name: string): AsyncGenerator<Job[], void> {
    let ids: string[] = []
    for await (const key of this.#kv.keys({ prefix: this.#keys.name(name), pageSize: PAGE_SIZE })) {
      if (ids.push(this.#keys.parseOfName(key).id) < PAGE_SIZE) continue
      yield await this.#getMany(ids)
      ids = []
    }
    yield await this.#getMany(ids)
  }

  async #getMany(ids: readonly string[]): Promise<Job[]> {
    return (await this.#jobs.getMany(ids.map((id) => this.#keys.job(id)))).filter((job) => job !== undefined)
  }
}

/** The job as it will be read back. Index keys must be computed from this form, or a later write could not find them. */
function asStored(job: Job): Job {
  return jobCodec.decode(jobCodec.encode(job) as Uint8Array)
}
