// Learns from the values that a schema has read which of its fields do not survive being written back. Only a doubtful
// write asks, so a read merely keeps its text.

/** Texts that nobody has asked about are forgotten above this length. The newest one is always kept. */
const MAX_LENGTH = 1024 * 1024
/** An estimate of what a text takes besides its characters. */
const OVERHEAD = 256
/** The keys of a record can supply names without end. */
const MAX_NAMES = 1_000

export class DerivedFields {
  readonly #unexamined: string[] = []
  readonly #names = new Set<string>()
  #length = 0

  noteRead(json: string): void {
    this.#unexamined.push(json)
    this.#length += OVERHEAD + json.length
    while (this.#length > MAX_LENGTH && this.#unexamined.length > 1)
      this.#length -= OVERHEAD + this.#unexamined.shift()!.length
  }

  /** `examine` returns the names of such fields in one stored form. */
  has(name: string, examine: (json: string) => readonly string[]): boolean {
    this.#length = 0
    for (const each of [...new Set(this.#unexamined.splice(0))].flatMap(examine))
      if (this.#names.size < MAX_NAMES) this.#names.add(each)
    return this.#names.has(name)
  }
}
