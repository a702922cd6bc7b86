// A plain map with its history, and the means to compare a cluster of real servers with it.
import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import type { Db } from '@coppice/vkv'
import { expect } from 'vitest'
import type { Cluster } from '../../kit/cluster.ts'
import type { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'

export class ValueModel {
  /** The number of the last write of each key. */
  readonly current = new Map<string, number>()
  readonly history: { key: string; write: number; version: number }[] = []
  readonly bytes: number
  readonly #prefix: string
  #writes = 0

  constructor(bytes: number, prefix = 'big/') {
    this.#prefix = prefix
    this.bytes = bytes
  }

  keyOf = (n: number) => `${this.#prefix}${String(n).padStart(6, '0')}`
  valueOf = (write: number) => ''.padEnd(this.bytes, `${write},`)

  /** Writes the keys with these numbers, which must differ, a few at a time. */
  async write(db: Db, numbers: readonly number[]): Promise<void> {
    const left = numbers.values()
    const caller = async () => {
      for (const n of left) {
        const [key, write] = [this.keyOf(n), ++this.#writes]
        const { version } = await db.kv.put(key, this.valueOf(write))
        this.current.set(key, write)
        this.history.push({ key, write, version })
      }
    }
    const ended = await Promise.allSettled(Array.from({ length: 8 }, caller))
    for (const each of ended) if (each.status === 'rejected') throw each.reason
  }

  /** Compares all keys, as the primary has them. */
  async check(db: Db): Promise<void> {
    const found: string[] = []
    for await (const { key, value } of db.kv.range({ prefix: this.#prefix, from: 'primary' }))
      found.push(value === this.valueOf(this.current.get(key)!) ? key : `${key} is wrong`)
    expect(found).toEqual([...this.current.keys()].sort())
  }

  /** Compares a sample of the earlier values, or of those of the `newest` writes. */
  async checkHistory(db: Db, { newest = Infinity, every = 53 } = {}): Promise<void> {
    for (const { key, write, version } of this.history.slice(-newest).filter((_, i) => i % every === 0))
      expect((await db.kv.get(key, { at: version, from: 'primary' })) === this.valueOf(write), key).toBe(true)
  }
}

export const upTo = (count: number) => Array.from({ length: count }, (_, n) => n)

export const countOf = ({ events }: Host, name: string) => events.filter(({ event }) => event === name).length

/** The space that an entry of a data directory takes. */
export const mibOf = ({ dataDir }: Host, name: string) =>
  parseInt(execFileSync('sh', ['-c', 'du -sm "$0" 2>/dev/null; true', join(dataDir, name)], { encoding: 'utf8' })) || 0

export async function makeMembers(cluster: Cluster, ...ids: string[]): Promise<void> {
  await until(`the members ${ids}`, () => cluster.admin.reconfigure(ids, randomUUID()).then(({ ok }) => ok))
  await cluster.whole(ids)
}
