// The values that the reply in progress still lacks (PROTOCOL 7 V3). A state machine only reserves their space, so the
// replica can choose when to read them, and reads nothing for a result that is discarded.
import { assert, type Writer } from '@coppice/protocol'
import type { NamedGap, NamedValue } from './ports.ts'
import { namedGapAt } from './value-loader.ts'

export class ReplyGaps {
  /** The writer of the reply. Its owner must call `take` after each entry or query that has left gaps. */
  out: Writer | undefined
  gaps: NamedGap[] = []

  add(value: NamedValue): void {
    this.#check()
    this.gaps.push(namedGapAt(this.out!.grow(value.length), value))
  }

  /** Must be called when `out` has been shortened. */
  rewind(): void {
    while (this.gaps.length > 0 && this.gaps.at(-1)!.at >= this.out!.length) this.gaps.pop()
  }

  take(): NamedGap[] {
    this.#check()
    const { gaps } = this
    this.gaps = []
    return gaps
  }

  #check(): void {
    const last = this.gaps.at(-1)
    assert(last === undefined || last.at + last.length <= this.out!.length, 'the gaps of a reply lie within it')
  }
}
