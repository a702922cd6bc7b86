// Redis through ioredis. Values are strings, which ioredis writes together with their command; that measured faster
// than buffers. The caller chooses whether the commands of a turn are pipelined, which helps with few callers and hurts
// with many.
import type { Dataset, Store } from '@coppice/cli/bench'
import { requireClient } from '../harness/libraries.ts'

export interface RedisOptions {
  readonly port: number
  readonly autoPipelining: boolean
}

/** The part of the ioredis client that is used here. */
export interface Redis {
  set(key: string, value: string): Promise<unknown>
  getBuffer(key: string): Promise<Buffer | null>
  pipeline(): Pipeline
  quit(): Promise<unknown>
}

export interface Pipeline {
  set(key: string, value: string): this
  wait(replicas: number, timeoutMs: number): this
  exec(): Promise<readonly (readonly [Error | null, unknown])[]>
}

interface Ioredis {
  readonly Redis: new (options: Readonly<Record<string, unknown>>) => Redis
}

const VALUES = 256

export async function openStore({ port, autoPipelining }: RedisOptions, dataset: Dataset): Promise<Store> {
  const redis = openRedis(port, autoPipelining)
  const value = valuesOf(dataset)
  return {
    put: (key) => redis.set(dataset.name(key), value()),
    get: (key) => redis.getBuffer(dataset.name(key)),
    async close() {
      await redis.quit()
    },
  }
}

export function openRedis(port: number, autoPipelining: boolean): Redis {
  const { Redis: Client } = requireClient<Ioredis>('ioredis')
  return new Client({ host: '127.0.0.1', port, enableAutoPipelining: autoPipelining })
}

/** Returns a function that cycles through a few values. */
export function valuesOf(dataset: Dataset): () => string {
  const values = Array.from({ length: VALUES }, () =>
    (dataset.value() as Buffer).toString('base64').slice(0, dataset.valueBytes),
  )
  let turn = 0
  return () => values[turn++ % VALUES]!
}
