// Rations the indexing of what a command has read. A command that scans much and writes little must not pay for an index
// of the whole scan, so each value that it writes pays for a part.

export class Backlog<T> {
  readonly #items: readonly T[]
  readonly #costOf: (item: T) => number
  #first = 0
  #last: number
  #credit = 0

  constructor(items: readonly T[], costOf: (item: T) => number = () => 1) {
    this.#items = items
    this.#costOf = costOf
    this.#last = items.length - 1
  }

  /**
   * Removes and returns the items that the credit so far pays for. They come from both ends, because a loop copies its
   * first reads first, and a search copies its last one.
   */
  take(credit: number): T[] {
    const taken: T[] = []
    this.#credit += credit
    for (let count = -1; count < taken.length;) {
      count = taken.length
      if (this.#pay(this.#first)) taken.push(this.#items[this.#first++]!)
      if (this.#pay(this.#last)) taken.push(this.#items[this.#last--]!)
    }
    return taken
  }

  #pay(at: number): boolean {
    const cost = this.#first > this.#last ? Infinity : this.#costOf(this.#items[at]!)
    if (cost > this.#credit) return false
    this.#credit -= cost
    return true
  }
}
