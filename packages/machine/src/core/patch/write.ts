// Encodes a commit as a patch (format.ts), before the commit is applied. The size of a patch follows what has changed:
// entries that a new container shares with an old one are named by their positions, and moved objects by their paths.
// From log format 8 on, the same holds for copies of what the command has read.
import type { BytesPort, Writer } from '@coppice/protocol'
import { isObject, stateError } from '../data/data.ts'
import { TAG } from '../data/encode.ts'
import { pooled } from '../data/pooled.ts'
import type { Commit } from '../state/commit.ts'
import type { Draft } from '../state/draft.ts'
import { EDIT } from '../state/edit.ts'
import type { Reads } from '../state/reads.ts'
import { elementsOf, MAX_SMALL_OBJECT, propertiesOf } from '../state/stored.ts'
import { isCloneOf } from './clone.ts'
import { ContainerSources, MAX_SHRINKAGE, mayHaveOtherBase } from './container-sources.ts'
import { childOf, containerTagOf, keysOf, PATCH, valuesOf, writeCount, writePair } from './format.ts'
import { LeafWriter } from './leaf-writer.ts'
import { Locator, Positions } from './positions.ts'

/** An array element is first looked for within this distance of the position at which it is expected. */
const NEARBY = 8
/** Equal primitives are told apart by up to this many elements that follow them. */
const LOOKAHEAD = 32
/**
 * A commit that adds more data than this gets no references, so the limit on its patch applies to all of that data.
 * Copies of a string share their memory, but a snapshot holds each of them, and must remain loadable.
 */
const MAX_COPIED_BYTES = 1024 * 1024 * 1024

/** Throws TOO_LARGE if the patch exceeds `maxBytes`. See `LogRules.hasReferences`. */
export function patchOf(commit: Commit, port: BytesPort, hasReferences: boolean, maxBytes = Infinity): Uint8Array {
  const mayRefer = hasReferences && (commit.addedBytes <= MAX_COPIED_BYTES || !commit.growsState)
  return pooled((out) => new PatchWriter(commit, out, port, mayRefer ? commit.reads : undefined, maxBytes).write())
}

class PatchWriter {
  readonly #commit: Commit
  readonly #out: Writer
  /** The offset of the patch in `#out`. */
  readonly #start: number
  readonly #leaves: LeafWriter
  readonly #maxBytes: number
  readonly #settled: Positions
  readonly #locator = new Locator()
  /** Undefined if the patch must not have references. */
  readonly #reads: Reads | undefined
  #containers: ContainerSources | undefined

  constructor(commit: Commit, out: Writer, port: BytesPort, reads: Reads | undefined, maxBytes: number) {
    this.#commit = commit
    this.#out = out
    this.#start = out.length
    this.#leaves = new LeafWriter(out, port, this.#locator, reads)
    this.#reads = reads
    this.#maxBytes = maxBytes
    this.#settled = new Positions(commit.settled)
  }

  write(): void {
    const { root, edits } = this.#commit
    this.#out.u8(0)
    this.#value(root, this.#originOf(root)!.base)
    let previous: object | undefined
    for (const { container, kind, key, value } of edits) {
      this.#out.u8(kind)
      this.#out.u8(container === previous ? 0 : 1)
      if (container !== previous) this.#leaves.path(this.#originOf(container)!)
      previous = container
      this.#leaves.value(key)
      if (kind === EDIT.put) this.#value(value, childOf(container, key))
    }
    this.#checkSize()
  }

  #checkSize(): void {
    if (this.#out.length - this.#start <= this.#maxBytes) return
    throw stateError(
      'TOO_LARGE',
      `the changes to the state exceed ${this.#maxBytes} bytes: make them in several calls, one at a time`,
    )
  }

  /** Returns the draft of the old object that has become `value`, if the command has changed or moved one. */
  #originOf(value: unknown): Draft | undefined {
    const at = isObject(value) ? this.#settled.of(value) : -1
    return at < 0 ? undefined : this.#commit.origins[at]
  }

  #value(value: unknown, base: unknown): void {
    this.#checkSize()
    if (Object.is(value, base)) return this.#out.u8(PATCH.same)
    const origin = this.#originOf(value)
    if (origin !== undefined && origin.base !== base) {
      this.#out.u8(PATCH.from)
      this.#leaves.path(origin)
      return this.#value(value, origin.base)
    }
    const tag = containerTagOf(value)
    if (tag === undefined) return this.#leaves.value(value, base)
    let related = containerTagOf(base) === tag ? (base as object) : undefined
    if (origin === undefined && this.#reads !== undefined && this.#reads.containers.length > 0) {
      const { containers } = this.#reads
      const better = mayHaveOtherBase(containers, tag, related)
        ? (this.#containers ??= new ContainerSources(containers)).betterBase(value as object, related)
        : undefined
      if (better !== undefined) {
        this.#out.u8(PATCH.from)
        this.#leaves.path(better)
        related = better.base
      }
      if (related !== undefined && this.#isClone(value, related)) return this.#out.u8(PATCH.clone)
    }
    this.#out.u8(tag)
    if (tag === TAG.array) this.#array(elementsOf(value as unknown[]), elementsOf((related ?? []) as unknown[]))
    else this.#entries(value as object, related, tag !== TAG.set)
  }

  #isClone(value: unknown, base: object): boolean {
    return isCloneOf(value, base, (each) => this.#originOf(each) === undefined)
  }

  #entries(container: object, base: object | undefined, hasValues: boolean): void {
    const keys = keysOf(container)
    const baseSize = base instanceof Map || base instanceof Set ? base.size : (base && propertiesOf(base)?.size) || 0
    const oldKeys = base === undefined || baseSize > MAX_SHRINKAGE * keys.length + MAX_SMALL_OBJECT ? [] : keysOf(base)
    const values = valuesOf(container, keys)
    const oldValues = oldKeys.length === 0 ? oldKeys : valuesOf(base!, oldKeys)
    let positions: Positions | undefined
    writeCount(this.#out, keys.length)
    for (let i = 0, expected = 0; i < keys.length;) {
      const key = keys[i]
      const start = oldKeys[expected] === key ? expected : (positions ??= new Positions(oldKeys)).of(key)
      let count = 0
      if (start >= 0) {
        for (let at = i, old = start; at < keys.length; at++, old++, count++)
          if (keys[at] !== oldKeys[old] || !Object.is(values[at], oldValues[old])) break
        expected = start + (count || 1)
      }
      if (count > 0) writePair(this.#out, PATCH.copy, start, count)
      else {
        this.#leaves.value(key)
        if (hasValues) this.#value(values[i], start >= 0 ? oldValues[start] : base && childOf(base, key))
      }
      i += count || 1
    }
  }

  #array(elements: readonly unknown[], old: readonly unknown[]): void {
    writeCount(this.#out, elements.length)
    for (let i = 0, expected = 0; i < elements.length;) {
      const element = elements[i]
      const found = old.length === 0 ? -1 : this.#locate(elements, i, old, expected)
      const start = found < 0 ? expected : found
      const count = sharedRun(elements, i, old, start, Infinity)
      if (count > 0) writePair(this.#out, PATCH.copy, start, count)
      else if (!(i in elements)) this.#out.u8(TAG.hole)
      else if (start >= old.length || typeof element === 'number') this.#value(element, undefined)
      else {
        this.#out.u8(PATCH.at)
        writeCount(this.#out, start)
        this.#value(element, old[start])
      }
      expected = start + (count || 1)
      i += count || 1
    }
  }

  /** Returns the position in `old` from which `elements[i]` most likely comes, or -1. */
  #locate(elements: readonly unknown[], i: number, old: readonly unknown[], expected: number): number {
    const element = elements[i]
    const fromEnd = i + old.length - elements.length
    // An object occurs only once, so there is nothing to tell apart.
    if (isObject(element)) {
      if (old[expected] === element) return expected
      if (old[fromEnd] === element) return fromEnd
      const last = Math.min(expected + NEARBY, old.length - 1)
      for (let at = Math.max(expected - NEARBY, 0); at <= last; at++) if (old[at] === element) return at
      return this.#search(this.#originOf(element)?.base ?? element, old, expected)
    }
    let best = fromEnd
    let longest = sharedRun(elements, i, old, fromEnd, LOOKAHEAD)
    for (let at = expected - NEARBY; at <= expected + NEARBY; at++) {
      const length = sharedRun(elements, i, old, at, LOOKAHEAD)
      if (length > longest || (length === longest && at === expected)) [best, longest] = [at, length]
    }
    return longest > 0 ? best : this.#search(element, old, expected)
  }

  #search(wanted: unknown, old: readonly unknown[], expected: number): number {
    return old[expected] === wanted ? expected : this.#locator.positionIn(old, wanted)
  }
}

/** Counts the identical elements from `a[i]` and `b[j]` on, up to `limit`. */
function sharedRun(a: readonly unknown[], i: number, b: readonly unknown[], j: number, limit: number): number {
  const most = j < 0 ? 0 : Math.min(limit, a.length - i, b.length - j)
  let n = 0
  while (n < most && Object.is(a[i + n], b[j + n]) && (a[i + n] !== undefined || i + n in a === j + n in b)) n++
  return n
}
