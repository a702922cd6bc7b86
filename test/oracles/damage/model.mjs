// What the store must hold: a plain map, and the list of the writes that made it.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'

const HEAD_CHARS = 40

/** Returns a value that occurs nowhere else, so that a search of the files finds its copies. It is also a mergeable set. */
export function valueOf(name, length) {
  const noise = createHash('shake256', { outputLength: length }).update(name).digest('base64url')
  return JSON.stringify([`${noise.slice(0, 4)} ${name} ${noise}`.slice(0, length)])
}

/** Compares two results. The message shows long strings by their beginning and their hash. */
export function assertSame(actual, expected) {
  const hashOf = (text) => createHash('sha256').update(text).digest('hex').slice(0, 16)
  const shorten = (_, value) =>
    typeof value === 'string' && value.length > HEAD_CHARS ? `${value.slice(0, HEAD_CHARS)}… ${hashOf(value)}` : value
  assert.deepEqual(...[actual, expected].map((result) => JSON.parse(JSON.stringify([result], shorten))[0]))
}

export class Model {
  /** @type {Map<string, string>} */
  current = new Map()
  /** @type {Map<string, { queue: string, value: string }>} By id, which is the key in `writes`. */
  jobs = new Map()
  /** @type {{ key: string, value: string, version: number }[]} The writes of the fixture, oldest first. */
  writes = []
  /** The store must have the history after this version. */
  historyAfter = 0
  /** At this version, every key still had its first value. */
  beforeOverwrites = 0

  /** @type {number[]} Versions that a rollback has skipped. A client that names one has seen writes that are lost. */
  skipped = []

  clone() {
    return Object.assign(new Model(), this, { current: new Map(this.current) })
  }

  firstWriteOf(key) {
    return this.writes.find((write) => write.key === key)
  }
}
