// Rebuilds the committed state from the pieces of a snapshot, which a StateWalk has serialized.
import { DecodeError, Reader, type BytesPort } from '@coppice/protocol'
import { asBuffer } from '../data/bytes.ts'
import { isDate } from '../data/dates.ts'
import { decodeAtom, decodeData, decodeName } from '../data/decode.ts'
import { TAG } from '../data/encode.ts'
import { Mark, newStoredMap, newStoredSet, ObjectBuilder, putEntry, storedArray, storedDate } from './stored.ts'

/** A container that is being filled. */
interface Open {
  readonly target: unknown[] | Map<unknown, unknown> | Set<unknown> | ObjectBuilder
  /** The key of the entry that is being read. */
  key: unknown
  remaining: number
}

export class StateBuild {
  readonly #port: BytesPort
  readonly #open: Open[] = []
  #root: { readonly value: unknown } | undefined

  constructor(port: BytesPort) {
    this.#port = port
  }

  /** Takes the next piece. Throws a DecodeError if it is malformed. */
  add(piece: Uint8Array): void {
    const from = new Reader(piece)
    while (from.at < from.end) this.#readEntry(from)
  }

  /** Returns the stored value. Throws a DecodeError if pieces are missing. */
  finish(): unknown {
    if (this.#root === undefined) throw new DecodeError('the state is incomplete')
    return this.#root.value
  }

  #readEntry(from: Reader): void {
    if (this.#root !== undefined) throw new DecodeError('unexpected bytes after the end of the state')
    const open = this.#open.at(-1)
    if (open !== undefined && !Array.isArray(open.target)) {
      open.key = open.target instanceof ObjectBuilder ? decodeName(from, this.#port) : decodeAtom(from, this.#port)
      if (open.target instanceof Set) return this.#put(undefined)
    }
    const tag = from.buffer[from.at]
    if (tag === TAG.hole && Array.isArray(open?.target)) {
      from.u8()
      return this.#put(HOLE)
    }
    if (!CONTAINERS.has(tag)) return this.#put(this.#readLeaf(from))
    from.u8()
    const size = from.u32()
    const target = targetFor(tag!, size)
    if (size === 0) this.#put(finished(target))
    else this.#open.push({ target, key: undefined, remaining: size })
  }

  #readLeaf(from: Reader): unknown {
    const tag = from.buffer[from.at]
    if (tag !== TAG.bytes && tag !== TAG.buffer) {
      const value = decodeData(from, this.#port)
      return isDate(value) ? storedDate(value.getTime()) : value
    }
    from.u8()
    const bytes = new Uint8Array(from.bytes())
    return Mark.add(tag === TAG.buffer ? asBuffer(bytes) : bytes)
  }

  /** Adds a value to the innermost container, and closes every container that is complete. */
  #put(stored: unknown): void {
    let value = stored
    for (let open = this.#open.at(-1); open !== undefined; open = this.#open.at(-1)) {
      const { target, key } = open
      if (target instanceof ObjectBuilder) target.put(key as string, value)
      else if (!Array.isArray(target)) putEntry(target, key, value)
      else if (value === HOLE) target.length++
      else target.push(value)
      if (--open.remaining > 0) return
      this.#open.pop()
      value = finished(target)
    }
    this.#root = { value }
  }
}

const HOLE = Symbol('hole')
const CONTAINERS: ReadonlySet<unknown> = new Set([TAG.array, TAG.map, TAG.set, TAG.object, TAG.dictionary])

function targetFor(tag: number, size: number): Open['target'] {
  if (tag === TAG.array) return []
  if (tag === TAG.map) return newStoredMap()
  return tag === TAG.set ? newStoredSet() : new ObjectBuilder(size, tag === TAG.object)
}

function finished(target: Open['target']): unknown {
  if (target instanceof ObjectBuilder) return target.finish()
  return Array.isArray(target) ? storedArray(target) : target
}
