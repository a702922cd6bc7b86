// Allocates the numbers of inserted keys. Client processes insert concurrently, with disjoint numbers. A key counts as
// present once its insert and all earlier ones have been acknowledged, so that no read asks for a key that does not
// exist yet.

export class Inserts {
  readonly #loaded: number
  readonly #client: number
  readonly #clients: number
  #given = 0
  #acknowledged = 0
  readonly #early = new Set<number>()

  constructor(loaded: number, client: number, clients: number) {
    this.#loaded = loaded
    this.#client = client
    this.#clients = clients
  }

  /** The number of keys that this client may read: the loaded keys and its own inserts. */
  get present(): number {
    return this.#loaded + this.#acknowledged
  }

  /** Returns the position of the next insert among this client's keys. */
  next(): number {
    return this.#loaded + this.#given++
  }

  acknowledge(place: number): void {
    this.#early.add(place - this.#loaded)
    while (this.#early.delete(this.#acknowledged)) this.#acknowledged++
  }

  /** Returns the key number at a position. No two clients insert the same key. */
  keyAt(place: number): number {
    if (place < this.#loaded) return place
    return this.#loaded + (place - this.#loaded) * this.#clients + this.#client
  }
}
