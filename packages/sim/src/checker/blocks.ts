// The polynomial check for histories in which the writer of every observed value is known (Gibbons and Korach, "Testing
// shared memories", 1997). A mutation, the operations that observed its value, and the next mutation that built on that
// value must be contiguous in any linearization. Together these operations form a block. Block A must precede block B
// if an operation of A returned before an operation of B was invoked. This relation has a cycle only if two blocks must
// each precede the other. Such a pair can be found with two sorted lists.
import { APPEND, INITIAL, NONE, READ, WRITE } from './encode.ts'
import type { Encoded } from './encode.ts'
import type { Sources } from './sources.ts'

/**
 * A block: a group of operations that must be contiguous in any linearization. The fields record which of its
 * operations returned first, and which was invoked last.
 */
export interface Block {
  /** The block's first mutation, or INITIAL if the block starts from the state before the first write. */
  readonly root: number
  firstReturn: number
  firstReturned: number
  lastCall: number
  lastCalled: number
}

/**
 * For each mutation, the operations that depend on it. `readers` holds the reads that observed its value, and `builder`
 * holds the next mutation that built on that value.
 */
export interface Following {
  readonly readers: ReadonlyMap<number, readonly number[]>
  readonly builder: ReadonlyMap<number, number>
}

export type BlockResult =
  { readonly blocks: readonly Block[]; readonly following: Following } | { readonly offending: readonly number[] }

/**
 * Groups the operations into blocks that must be contiguous, and checks that the blocks can be ordered. Failed
 * compare-and-swap operations are ignored. If the history contains any, success therefore does not prove that the
 * history is linearizable.
 */
export function checkBlocks(h: Encoded, sources: Sources): BlockResult {
  const readers = new Map<number, number[]>()
  const builder = new Map<number, number>()
  for (let op = 0; op < h.n; op++) {
    const source = sources.of[op]!
    if (sources.required[op] === 0 || source === NONE) continue
    if (h.kind[op] === READ) pushTo(readers, source, op)
    else if (builder.has(source)) return { offending: withSources(sources, [builder.get(source)!, op]) }
    else builder.set(source, op)
  }
  const following = { readers, builder }
  const blocks: Block[] = []
  const placed = new Uint8Array(h.n)
  const roots = [INITIAL]
  for (let op = 0; op < h.n; op++) if (sources.required[op] === 1 && isRoot(h, sources, op)) roots.push(op)
  for (const root of roots) {
    const block: Block = { root, firstReturn: Infinity, firstReturned: -1, lastCall: -Infinity, lastCalled: -1 }
    if (root === INITIAL) block.firstReturn = block.lastCall = -1
    blocks.push(block)
    const offending = fill(h, following, block, placed)
    if (offending !== undefined) return { offending: withSources(sources, offending) }
  }
  // A mutation that is in no block belongs to a cycle of mutations that build on each other. No member of such a cycle
  // can come first, so the history is illegal.
  for (const op of builder.values()) if (placed[op] === 0) return { offending: withSources(sources, [op]) }
  const pair = conflict(blocks)
  if (pair === undefined) return { blocks, following }
  return {
    offending: withSources(
      sources,
      pair.flatMap(({ root, firstReturned, lastCalled }) => [root, firstReturned, lastCalled]),
    ),
  }
}

function isRoot(h: Encoded, sources: Sources, op: number): boolean {
  return h.kind[op] === WRITE || (h.kind[op] === APPEND && sources.of[op] === NONE)
}

/** The operations of a block in order: each mutation, followed by the operations that observed its value. */
export function* membersOf({ root }: Block, { readers, builder }: Following): Generator<readonly number[]> {
  for (let op: number | undefined = root; op !== undefined; op = builder.get(op)) {
    if (op !== INITIAL) yield [op]
    yield readers.get(op) ?? []
  }
}

// Records a block's operations as placed, and computes the block's first response and last invocation. If an operation
// returned before one of its predecessors in the block was invoked, returns those two operations.
function fill(h: Encoded, following: Following, block: Block, placed: Uint8Array): readonly number[] | undefined {
  for (const group of membersOf(block, following)) {
    for (const op of group) if (h.returns[op]! < block.lastCall) return [op, block.lastCalled]
    for (const op of group) {
      placed[op] = 1
      if (h.returns[op]! < block.firstReturn) {
        block.firstReturn = h.returns[op]!
        block.firstReturned = op
      }
      if (h.calls[op]! > block.lastCall) {
        block.lastCall = h.calls[op]!
        block.lastCalled = op
      }
    }
  }
  return undefined
}

/**
 * Returns the blocks in which one operation returned before another was invoked. Such a block must span the time
 * between that response and that invocation. This interval is called the block's zone.
 */
export function forwardBlocks(blocks: readonly Block[]): Block[] {
  return blocks.filter((x) => x.firstReturn < x.lastCall).sort((x, y) => x.firstReturn - y.firstReturn)
}

/**
 * Returns the last block in `forward` whose zone begins before `line`. A block's zone is the interval from its first
 * response to its last invocation.
 */
export function zoneBefore(forward: readonly Block[], line: number): Block | undefined {
  let low = 0
  let high = forward.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (forward[middle]!.firstReturn < line) low = middle + 1
    else high = middle
  }
  return forward[low - 1]
}

// Finds two blocks that must each precede the other. That is the case if their zones overlap, or if one block must lie
// entirely inside the other's zone. A block's zone is the interval from its first response to its last invocation.
function conflict(blocks: readonly Block[]): readonly [Block, Block] | undefined {
  const forward = forwardBlocks(blocks)
  for (let i = 1; i < forward.length; i++)
    if (forward[i]!.firstReturn < forward[i - 1]!.lastCall) return [forward[i - 1]!, forward[i]!]
  for (const inner of blocks) {
    if (inner.firstReturn < inner.lastCall) continue
    const outer = zoneBefore(forward, inner.lastCall)
    if (outer !== undefined && inner.firstReturn < outer.lastCall) return [outer, inner]
  }
  return undefined
}

// Returns the operations together with the operations that wrote the values they observed, transitively.
function withSources(sources: Sources, ops: readonly number[]): number[] {
  const all = new Set<number>(ops.filter((op) => op >= 0))
  for (const op of all) if (sources.of[op]! >= 0) all.add(sources.of[op]!)
  return [...all]
}

function pushTo(lists: Map<number, number[]>, key: number, op: number): void {
  const list = lists.get(key)
  if (list === undefined) lists.set(key, [op])
  else list.push(op)
}
