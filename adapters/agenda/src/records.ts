// The keys and values of jobs. A job that can be run has one entry in an index of its name, ordered by its run time,
// so finding the next job reads one key however many jobs there are.
//
//   job/ID                          the job
//   name/NAME/ID                    all jobs of a name
//   due/NAME/TIME/PRIORITY/ID       jobs that wait for their run time
//   held/NAME/TIME/ID               locked jobs, by the time of locking
//   one/NAME/HASH                   serializes the creation of a unique job
//   shapes/NAME, match/…            the index of unique jobs (see unique-index.ts)
import { createHash } from 'node:crypto'
import { datefields, type JobId, type JobParameters } from 'agenda'
import type { Codec } from '@coppice/vkv'
import { isHashedKey, storedKey, parseStoredJson } from '@coppice/vkv/adapter'

/** A job that has been saved. */
export type Job = JobParameters<unknown> & { readonly _id: JobId }

/** Agenda marks an unset field with either undefined or null. */
export function isSet<T>(value: T | null | undefined): value is T {
  return value !== undefined && value !== null
}

/** Whether `at` is set and not after `end`. */
export function isBy(at: Date | null | undefined, end: Date): boolean {
  return isSet(at) && at <= end
}

export function hashOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex')
}

const time = (at: Date | number): string => String(Number(at)).padStart(16, '0')
/** Sorts higher priorities first. */
const rank = (priority: number): string => String(1e9 - Math.round(priority)).padStart(10, '0')
/** The maximum number of bytes that a key has in addition to the job's name. */
const MAX_OTHER_BYTES = 69

export class Keys {
  readonly names = 'name/'
  /** A placeholder string that is as long as all parts of a key other than the name or id. */
  readonly #surroundings: string

  /** `prefix` is the backend's prefix, which counts towards the store's limit on keys. */
  constructor(prefix: string) {
    this.#surroundings = prefix + ' '.repeat(MAX_OTHER_BYTES)
  }

  job(id: string): string {
    return `job/${this.#part(id)}`
  }

  name(name: string): string {
    return `${this.names}${this.#part(name)}/`
  }

  ofName({ name, _id }: Job): string {
    return `${this.name(name)}${this.#part(_id)}`
  }

  /** Splits a key from `ofName`. `name` is undefined if the name was hashed; `after` sorts after all its keys. */
  parseOfName(key: string): { readonly name: string | undefined; readonly id: string; readonly after: string } {
    const [, name, id] = key.split('/') as [string, string, string]
    const decoded = name === '' ? '' : isHashedKey(name) ? undefined : decodeURIComponent(name)
    // "0" is the character after "/", so `after` sorts just after all keys of this name.
    return { name: decoded, id: decodeURIComponent(id), after: `${this.names}${name}0` }
  }

  one(name: string, hash: string): string {
    return `one/${this.#part(name)}/${hash}`
  }

  shapes(name: string): string {
    return `shapes/${this.#part(name)}`
  }

  /** The job's entry in the index of run times, or undefined if the job cannot be run. */
  queued({ _id, name, disabled, lockedAt, nextRunAt, priority }: Job): string | undefined {
    if (disabled === true) return undefined
    if (isSet(lockedAt)) return `held/${this.#part(name)}/${time(lockedAt)}/${this.#part(_id)}`
    if (!isSet(nextRunAt)) return undefined
    return `due/${this.#part(name)}/${time(nextRunAt)}/${rank(priority)}/${this.#part(_id)}`
  }

  /** The range of a name's jobs that are due by `at`, or were locked by `at`. */
  until(kind: 'due' | 'held', name: string, at: Date): { readonly prefix: string; readonly end: string } {
    const prefix = `${kind}/${this.#part(name)}/`
    return { prefix, end: `${prefix}${time(at.getTime() + 1)}` }
  }

  #part(text: string): string {
    return text === '' ? '' : storedKey(encodeURIComponent(text), this.#surroundings)
  }
}

export const jobCodec: Codec<Job> = {
  encode: (job) => new TextEncoder().encode(JSON.stringify(job)),
  decode: (bytes) => {
    const job = parseStoredJson(bytes) as Record<string, unknown>
    for (const field of datefields) if (typeof job[field] === 'string') job[field] = new Date(job[field])
    return job as unknown as Job
  },
}
