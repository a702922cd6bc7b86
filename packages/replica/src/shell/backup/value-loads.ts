// Asks a replica's core for copies of the damaged values and blocks that a backup needs (PROTOCOL 7 V3).
import { within } from '@coppice/protocol'
import { systemClock } from '@coppice/runtime'
import type { ReplicaInput } from '../../core/io.ts'
import type { Block } from '../../core/journal/mark.ts'
import type { NamedGap } from '../../core/journal/values/ports.ts'

/** A backup must also end while other members are down, and its reader gives up after 30 s of silence. */
const PATIENCE_MS = 15_000

export class ValueLoads {
  readonly #input: (input: ReplicaInput) => void
  readonly #waiting = new Map<number, (isAnswered: true) => void>()
  #token = 0

  constructor(input: (input: ReplicaInput) => void) {
    this.#input = input
  }

  /** See `ValueHost.load`. */
  async load(into: Uint8Array, damaged: readonly NamedGap[] | Block): Promise<boolean> {
    const token = ++this.#token
    const answer = new Promise<true>((resolve) => this.#waiting.set(token, resolve))
    this.#input({ kind: 'loadValues', token, into, damaged })
    const isAnswered = await within(systemClock, PATIENCE_MS, answer)
    this.#waiting.delete(token)
    return isAnswered === true
  }

  onLoaded(token: number): void {
    this.#waiting.get(token)?.(true)
  }
}
