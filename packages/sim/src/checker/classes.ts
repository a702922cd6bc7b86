// Groups mutations into classes. Mutations with the same effect are interchangeable and form one class. An open
// mutation is one without a response, which may take effect at any later time or never. Open mutations are only counted
// per class, so even a thousand of them cost nothing until the search needs one.
import { APPEND, CAS, WRITE } from './encode.ts'
import type { Encoded } from './encode.ts'

export class Classes {
  /** Class of each mutation; -1 for reads. */
  readonly of: Int32Array
  readonly count: number
  /**
   * Whether the history contains a mutation whose effect depends on the current state: a compare-and-swap or an append.
   */
  readonly stateful: boolean
  /** Two pseudo-random 32-bit words for each class of mutations (`high` and `low`), which are used for hashing. */
  readonly high: Int32Array
  readonly low: Int32Array
  /**
   * For each class of mutations, one open operation (one without a response) of that class, or -1 if the class has
   * none.
   */
  readonly openSample: Int32Array
  /**
   * Maps a state to the class of open writes (writes without a response) that produce it. The next three fields index
   * the other open mutations in a similar way.
   */
  readonly openWriteTo = new Map<number, number>()
  readonly openCasFrom = new Map<number, number[]>()
  readonly openCasTo = new Map<number, number[]>()
  readonly openAppends: number[] = []

  constructor(h: Encoded) {
    const ids = new Map<string, number>()
    this.of = new Int32Array(h.n).fill(-1)
    const samples: number[] = []
    for (let op = 0; op < h.n; op++) {
      const kind = h.kind[op]!
      if (kind !== WRITE && kind !== CAS && kind !== APPEND) continue
      const name = kind === APPEND ? `append ${h.texts[op]}` : `${kind} ${h.a[op]} ${h.b[op]}`
      let id = ids.get(name)
      if (id === undefined) {
        ids.set(name, (id = ids.size))
        samples.push(-1)
      }
      this.of[op] = id
      if (h.returns[op] !== Infinity || samples[id]! >= 0) continue
      samples[id] = op
      if (kind === WRITE) this.openWriteTo.set(h.a[op]!, id)
      else if (kind === APPEND) this.openAppends.push(id)
      else {
        pushTo(this.openCasFrom, h.a[op]!, id)
        pushTo(this.openCasTo, h.b[op]!, id)
      }
    }
    this.count = ids.size
    this.stateful = h.kind.includes(CAS) || h.kind.includes(APPEND)
    this.openSample = Int32Array.from(samples)
    this.high = Int32Array.from(samples, (_, id) => mix(2 * id + 1))
    this.low = Int32Array.from(samples, (_, id) => mix(2 * id + 0x5bd1_e995))
  }

  /**
   * Whether an unused open mutation (one without a response) could act on the state `to`. `left` counts the unused
   * mutations per class, and one mutation of class `except` is not counted.
   */
  openSees(left: Int32Array, except: number, to: number): boolean {
    const usable = (id: number): boolean => left[id]! > (id === except ? 1 : 0)
    return (this.openCasFrom.get(to)?.some(usable) ?? false) || this.openAppends.some(usable)
  }

  /** The number of unused open mutations (those without a response) that could produce the state. */
  openMakes(left: Int32Array, state: number): number {
    let count = 0
    const write = this.openWriteTo.get(state)
    if (write !== undefined) count += left[write]!
    for (const id of this.openCasTo.get(state) ?? []) count += left[id]!
    return count
  }
}

function mix(seed: number): number {
  let x = Math.imul(seed ^ 0x9e37_79b9, 0x85eb_ca6b)
  x = Math.imul(x ^ (x >>> 13), 0xc2b2_ae35)
  x = Math.imul(x ^ (x >>> 16), 0x27d4_eb2f)
  return x ^ (x >>> 15)
}

function pushTo(lists: Map<number, number[]>, key: number, id: number): void {
  const list = lists.get(key)
  if (list === undefined) lists.set(key, [id])
  else list.push(id)
}
