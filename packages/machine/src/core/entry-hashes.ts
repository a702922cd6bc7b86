// A hash of what each recent entry has done. Replicas compare these hashes to find a nondeterministic command.
import { DEEDS_KEPT, type Index } from '@coppice/protocol'
import type { EntryHashes } from '@coppice/replica'

export class RecentEntryHashes implements EntryHashes {
  /** Must increase whenever the hashes are computed differently. */
  readonly format = 2
  readonly #hashes = new Uint32Array(DEEDS_KEPT)
  readonly #indexes = new Float64Array(DEEDS_KEPT)
  readonly #commands: string[] = []
  /** The first entry that was applied since the state was loaded. */
  #first: Index | undefined
  #last: Index = 0

  /**
   * Records the hash of one command of entry `index`. If the entry runs several commands, their hashes are combined,
   * and the name of the first command is kept.
   */
  note(index: Index, command: string, hash: number): void {
    const at = index % DEEDS_KEPT
    this.#first ??= index
    this.#last = index
    if (this.#indexes[at] === index) {
      this.#hashes[at] = (Math.imul(this.#hashes[at]!, 0x01000193) ^ hash) >>> 0
      return
    }
    this.#indexes[at] = index
    this.#hashes[at] = hash
    this.#commands[at] = command
  }

  /** Called when a snapshot replaces the state. */
  forget(): void {
    this.#first = undefined
  }

  get first(): Index | undefined {
    return this.#first && Math.max(this.#first, this.#last - DEEDS_KEPT + 1)
  }

  hashesOf(from: Index, to: Index): Uint32Array | undefined {
    const { first } = this
    if (first === undefined || from < first) return undefined
    return Uint32Array.from({ length: to - from }, (_, i) => {
      const at = (from + i) % DEEDS_KEPT
      return this.#indexes[at] === from + i ? this.#hashes[at]! : 0
    })
  }

  nameOf(index: Index): string {
    const at = index % DEEDS_KEPT
    return this.#indexes[at] === index ? this.#commands[at]! : 'no command'
  }
}
