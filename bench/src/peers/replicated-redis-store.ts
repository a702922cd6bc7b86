// Redis with replicas, through ioredis. The puts of a turn are sent in one pipeline that ends with a WAIT for the
// replicas. WAIT blocks later commands on its connection, so gets use a separate one.
import type { Dataset, Store } from '@coppice/cli/bench'
import { openRedis, valuesOf } from './redis-store.ts'
import type { Pipeline, Redis } from './redis-store.ts'

export interface ReplicatedOptions {
  readonly port: number
  /** The number of replicas that must have a put before it is acknowledged. */
  readonly copies: number
}

interface Batch {
  readonly pipeline: Pipeline
  readonly done: Promise<void>
}

export async function openStore({ port, copies }: ReplicatedOptions, dataset: Dataset): Promise<Store> {
  return new ReplicatedRedis(port, copies, dataset)
}

class ReplicatedRedis implements Store {
  readonly #writer: Redis
  readonly #reader: Redis
  readonly #copies: number
  readonly #dataset: Dataset
  readonly #value: () => string
  /** Collects the puts of the current turn. */
  #batch: Batch | undefined

  constructor(port: number, copies: number, dataset: Dataset) {
    this.#writer = openRedis(port, false)
    this.#reader = openRedis(port, true)
    this.#copies = copies
    this.#dataset = dataset
    this.#value = valuesOf(dataset)
  }

  put(key: number): Promise<void> {
    const batch = (this.#batch ??= this.#begin())
    batch.pipeline.set(this.#dataset.name(key), this.#value())
    return batch.done
  }

  get(key: number): Promise<unknown> {
    return this.#reader.getBuffer(this.#dataset.name(key))
  }

  async close(): Promise<void> {
    await Promise.all([this.#writer.quit(), this.#reader.quit()])
  }

  #begin(): Batch {
    const pipeline = this.#writer.pipeline()
    const sent = new Promise<void>((resolve) => {
      setImmediate(() => {
        this.#batch = undefined
        resolve()
      })
    })
    return { pipeline, done: sent.then(() => this.#send(pipeline)) }
  }

  async #send(pipeline: Pipeline): Promise<void> {
    // A timeout of 0 waits indefinitely.
    const answers = await pipeline.wait(this.#copies, 0).exec()
    for (const [error] of answers) if (error !== null) throw error
    const [, received] = answers.at(-1)!
    if (received !== this.#copies) throw new Error(`only ${String(received)} replicas have received a put`)
  }
}
