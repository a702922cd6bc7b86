// Chooses the kind and key of each operation of one client process. All callers of the process share one workload.
import { Inserts } from './inserts.ts'
import { keyChooser } from './key-chooser.ts'
import type { ChooseKey, Distribution } from './key-chooser.ts'
import { GET, INSERT, KINDS, PUT, READ_MODIFY_WRITE } from './mixes.ts'
import type { KindIndex, Mix } from './mixes.ts'
import { Random } from './random.ts'

export interface WorkloadOptions {
  readonly mix: Mix
  readonly distribution: Distribution
  /** The number of keys that were loaded before the run. */
  readonly keys: number
  readonly seed: number
  /** The index of this client process among `clients`. */
  readonly client: number
  readonly clients: number
}

export class Workload {
  /**
   * The key that `next` last chose. `place` is its position among the keys that this client can read, and `key` is its
   * number across all clients.
   */
  place = 0
  key = 0
  readonly #random: Random
  readonly #inserts: Inserts
  readonly #chooseKey: ChooseKey
  /** Cumulative thresholds for get, put and insert. A larger random number selects read-modify-write. */
  readonly #ends: readonly [number, number, number]

  constructor({ mix, distribution, keys, seed, client, clients }: WorkloadOptions) {
    this.#random = new Random(seed + client)
    const inserts = new Inserts(keys, client, clients)
    this.#inserts = inserts
    this.#chooseKey = keyChooser(distribution, keys, this.#random, () => inserts.present)
    const shares = KINDS.map((kind) => mix.shares[kind] ?? 0)
    const total = shares.reduce((sum, share) => sum + share, 0)
    if (Math.abs(total - 1) > 1e-9) throw new RangeError(`the shares of a workload add up to ${total}, not 1`)
    this.#ends = [shares[GET]!, shares[GET]! + shares[PUT]!, 1 - shares[READ_MODIFY_WRITE]!]
  }

  /** Chooses an operation: returns its kind, and sets `place` and `key`. */
  next(): KindIndex {
    const ends = this.#ends
    const u = this.#random.fraction()
    const kind = u < ends[0] ? GET : u < ends[1] ? PUT : u < ends[2] ? INSERT : READ_MODIFY_WRITE
    this.place = kind === INSERT ? this.#inserts.next() : this.#chooseKey()
    this.key = this.#inserts.keyAt(this.place)
    return kind
  }

  /** Records that the insert at this position has been acknowledged. */
  inserted(place: number): void {
    this.#inserts.acknowledge(place)
  }
}
