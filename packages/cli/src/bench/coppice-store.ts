// The load generator's adapter for Coppice. The adapter uses the public API, as an application would.
import { connect, type Db, type DbOptions } from '@coppice/vkv'
import type { Dataset } from './dataset.ts'
import type { Store } from './store.ts'

export interface CoppiceOptions {
  /** Config servers. */
  readonly addresses: readonly string[]
  readonly connect: Pick<DbOptions, 'group' | 'token' | 'ca' | 'timeout' | 'maxInFlight' | 'zone'>
  /**
   * Zones that are assigned to the connections round-robin. If there are none, all connections use the zone in
   * `connect`.
   */
  readonly zones?: readonly string[] | undefined
  /** The module URL of the SDK to measure. Default: the SDK of this checkout. */
  readonly sdk?: string | undefined
}

export async function openStore(
  { addresses, connect: options, zones = [], sdk }: CoppiceOptions,
  dataset: Dataset,
  clerk: number,
): Promise<Store> {
  const library = sdk === undefined ? { connect } : ((await import(sdk)) as { connect: typeof connect })
  const zoned = zones.length === 0 ? options : { ...options, zone: zones[clerk % zones.length] }
  return new CoppiceStore(await library.connect(addresses, zoned), dataset)
}

class CoppiceStore implements Store {
  readonly #db: Db
  readonly #kv: Db['kv']['bytes']
  readonly #dataset: Dataset

  constructor(db: Db, dataset: Dataset) {
    this.#db = db
    this.#kv = db.kv.bytes
    this.#dataset = dataset
  }

  put(key: number): Promise<unknown> {
    return this.#kv.put(this.#dataset.name(key), this.#dataset.value())
  }

  get(key: number): Promise<unknown> {
    return this.#kv.get(this.#dataset.name(key))
  }

  async present(found: (key: number) => void): Promise<void> {
    for await (const name of this.#db.kv.keys({ prefix: this.#dataset.prefix })) {
      const key = this.#dataset.keyOf(name)
      if (key !== undefined) found(key)
    }
  }

  close(): Promise<void> {
    return this.#db.close()
  }
}
