// Keeps the blocks that a purge has dropped readable for the watches that were up to date (PROTOCOL 9). An entry is applied
// before its predecessors have been delivered, and even before they are committed. Only watches read these blocks: no
// snapshot, transfer or hash includes them.
import { firstWhere, type Index } from '@coppice/protocol'
import type { Block } from './mark.ts'
import type { Position } from './record.ts'

export class Undelivered {
  /** The position of the next record for the watches that are up to date, or Infinity if no watch is open. */
  watchedFrom: Position = Infinity
  /** All changes from this index on are here or in the journal, if this replica has applied them since its start. */
  floor: Index = 0
  /** Invariant: the blocks are consecutive, and the last one ends at the journal's start. */
  #blocks: Block[] = []

  /** The position of the oldest block, or Infinity. */
  get start(): Position {
    return this.#blocks[0]?.at ?? Infinity
  }

  /** Takes the block that a purge has just dropped. A watch that still needs an earlier one will need it too. */
  add(block: Block): void {
    if (this.#blocks.length > 0 || block.at + block.length > this.watchedFrom) this.#blocks.push(block)
    else this.giveUp(block)
  }

  /** Forgets the block that the journal has just dropped, and all before it. */
  giveUp(block: Block): void {
    this.#blocks = []
    this.floor = Math.max(this.floor, block.lastIndex + 1)
  }

  /** Forgets the blocks that end at `position` or before. Returns whether there were any. */
  release(position: Position): boolean {
    if (this.#blocks.length === 0) return false
    const last = this.#blocks.splice(0, this.#countBelow(position)).at(-1)
    if (last !== undefined) this.floor = Math.max(this.floor, last.lastIndex + 1)
    return last !== undefined
  }

  blockAt(position: Position): Block | undefined {
    return position < this.start ? undefined : this.#blocks[this.#countBelow(position)]
  }

  /** Returns the first block that has a record of entry `index` or a later one. */
  blockOf(index: Index): Block | undefined {
    return this.#blocks.find((block) => block.lastIndex >= index)
  }

  #countBelow(position: Position): number {
    return firstWhere(this.#blocks, ({ at, length }) => at + length > position)
  }
}
