// Decodes a patch (format.ts) into the change that it describes. This runs no user code and modifies nothing.
import { DecodeError, Reader, type BytesPort } from '@coppice/protocol'
import { asBuffer } from '../data/bytes.ts'
import { isObject } from '../data/data.ts'
import { isDate } from '../data/dates.ts'
import { decodeData, decodeName } from '../data/decode.ts'
import { TAG } from '../data/encode.ts'
import { EDIT, type Change, type Edit } from '../state/edit.ts'
import { elementsOf, Mark, newStoredMap, newStoredSet, ObjectBuilder } from '../state/stored.ts'
import { putEntry, storedArray, storedDate } from '../state/stored.ts'
import type { Sequence } from '../state/reads.ts'
import { cloneOf } from './clone.ts'
import { childOf, containerTagOf, keysOf, PATCH, readCount, STEP, valuesOf } from './format.ts'

/** Throws a DecodeError if the patch refers to something that the state lacks. */
export const changeOf = (patch: Uint8Array, root: object, port: BytesPort): Change =>
  new PatchReader(patch, root, port).read()

const mismatch = (): DecodeError => new DecodeError('a change in the log does not fit the state of the machine')

class PatchReader {
  readonly #from: Reader
  readonly #root: object
  readonly #port: BytesPort
  readonly #kept: unknown[] = []
  /** The keys of Maps and Sets, as far as paths have needed them. */
  #listed: Map<object, { readonly keys: unknown[]; readonly rest: Iterator<unknown> }> | undefined

  constructor(patch: Uint8Array, root: object, port: BytesPort) {
    this.#from = new Reader(patch)
    this.#root = root
    this.#port = port
  }

  read(): Change {
    const from = this.#from
    // Skip the unused byte.
    from.u8()
    const root = this.#value(this.#root) as object
    const edits: Edit[] = []
    for (let container = root; from.at < from.end;) {
      const kind = from.u8()
      if (from.u8() === 1) container = this.#path() as object
      const key = this.#value(undefined)
      edits.push({ container, kind, key, value: kind === EDIT.put ? this.#value(childOf(container, key)) : undefined })
    }
    return { root, edits }
  }

  /** Consumes the next byte if it is `tag`. */
  #accept(tag: number): boolean {
    const isNext = this.#from.buffer[this.#from.at] === tag
    if (isNext) this.#from.at++
    return isNext
  }

  #key(): unknown {
    return this.#accept(TAG.text) ? decodeName(this.#from, this.#port) : this.#value(undefined)
  }

  #path(): unknown {
    let found: unknown = this.#root
    for (let step = this.#from.u8(); step !== STEP.end; step = this.#from.u8()) {
      if (!isObject(found)) throw mismatch()
      found = step === STEP.key ? this.#keyAt(found, readCount(this.#from)) : childOf(found, this.#key())
    }
    if (!isObject(found) && typeof found !== 'string') throw mismatch()
    return found
  }

  #keyAt(collection: object, position: number): unknown {
    if (!(collection instanceof Map || collection instanceof Set) || position >= collection.size) throw mismatch()
    let listed = (this.#listed ??= new Map()).get(collection)
    if (listed === undefined) this.#listed.set(collection, (listed = { keys: [], rest: collection.keys() }))
    while (listed.keys.length <= position) listed.keys.push(listed.rest.next().value)
    return listed.keys[position]
  }

  #earlierValue(): unknown {
    const value = this.#kept[readCount(this.#from)]
    if (value === undefined) throw mismatch()
    return value
  }

  #value(base: unknown): unknown {
    const from = this.#from
    const tag = from.u8()
    switch (tag) {
      case PATCH.same:
        return base
      case PATCH.from:
        return this.#value(this.#path())
      case PATCH.clone:
        return cloneOf(base)
      case PATCH.keep:
        this.#kept.push(this.#value(base))
        return this.#kept.at(-1)
      case PATCH.kept:
        return this.#value(this.#earlierValue())
      case PATCH.runs:
        return this.#runs(base)
      case PATCH.splice:
        return this.#splice(base)
      case TAG.bytes:
      case TAG.buffer:
        return storedBytes(tag, new Uint8Array(from.bytes()))
      case TAG.array:
        return this.#array(Array.isArray(base) ? elementsOf(base) : [])
      case TAG.map:
      case TAG.set:
      case TAG.object:
      case TAG.dictionary:
        return this.#entries(tag, containerTagOf(base) === tag ? (base as object) : undefined)
      default: {
        from.at--
        const value = decodeData(from, this.#port)
        return isDate(value) ? storedDate(value.getTime()) : value
      }
    }
  }

  #runs(base: unknown): unknown {
    const from = this.#from
    const [tag, length] = [from.u8(), readCount(from)]
    const bytes = tag === TAG.text ? undefined : new Uint8Array(length)
    const texts: string[] = []
    for (let at = 0, source = base; at < length;) {
      if (this.#accept(PATCH.from)) source = this.#path()
      else if (this.#accept(PATCH.kept)) source = this.#earlierValue()
      else if (this.#accept(PATCH.same)) source = base
      const part = this.#accept(PATCH.copy) ? this.#run(source) : (this.#value(undefined) as Sequence)
      if ((typeof part === 'string') !== (bytes === undefined) || at + part.length > length) throw mismatch()
      if (typeof part === 'string') texts.push(part)
      else bytes!.set(part, at)
      at += part.length
    }
    if (bytes !== undefined) return storedBytes(tag, bytes)
    // A whole string shares its memory with its source, as it does on the primary.
    return texts.length === 1 ? texts[0] : texts.join('')
  }

  #run(source: unknown): Sequence {
    if (typeof source === 'string') return source.slice(...this.#range(source.length))
    if (source instanceof Uint8Array) return source.subarray(...this.#range(source.length))
    throw mismatch()
  }

  #splice(base: unknown): unknown {
    const from = this.#from
    const [head, tail] = [readCount(from), readCount(from)]
    if (typeof base === 'string')
      return [base.slice(0, head), decodeData(from, this.#port), base.slice(base.length - tail)].join('')
    if (!(base instanceof Uint8Array)) throw mismatch()
    const [tag, middle] = [from.u8(), from.bytes()]
    const bytes = new Uint8Array(head + middle.length + tail)
    bytes.set(base.subarray(0, head))
    bytes.set(middle, head)
    bytes.set(base.subarray(base.length - tail), head + middle.length)
    return storedBytes(tag, bytes)
  }

  /** Reads the range of a copy from a base with `size` entries. */
  #range(size: number): [start: number, end: number] {
    const start = readCount(this.#from)
    const end = start + readCount(this.#from)
    if (end > size) throw mismatch()
    return [start, end]
  }

  #array(old: readonly unknown[]): object {
    const elements: unknown[] = []
    for (const size = readCount(this.#from); elements.length < size;) {
      if (this.#accept(TAG.hole)) elements.length++
      else if (this.#accept(PATCH.copy)) {
        const [start, end] = this.#range(old.length)
        for (let i = start; i < end; i++)
          if (i in old) elements.push(old[i])
          else elements.length++
      } else elements.push(this.#value(this.#accept(PATCH.at) ? old[readCount(this.#from)] : undefined))
    }
    return storedArray(elements)
  }

  #entries(tag: number, base: object | undefined): object {
    let remaining = readCount(this.#from)
    const collection = tag === TAG.map ? newStoredMap() : tag === TAG.set ? newStoredSet() : undefined
    const target = collection ?? new ObjectBuilder(remaining, tag === TAG.object)
    let oldKeys: readonly unknown[] | undefined
    let oldValues: readonly unknown[] | undefined
    while (remaining > 0) {
      if (this.#accept(PATCH.copy)) {
        oldKeys ??= base === undefined ? [] : keysOf(base)
        const [start, end] = this.#range(oldKeys.length)
        oldValues ??= valuesOf(base!, oldKeys)
        for (let i = start; i < end; i++) put(target, oldKeys[i], oldValues[i])
        remaining -= end - start
      } else {
        const key = this.#key()
        put(target, key, tag === TAG.set ? undefined : this.#value(base && childOf(base, key)))
        remaining--
      }
    }
    return target instanceof ObjectBuilder ? target.finish() : target
  }
}

function put(target: ObjectBuilder | Map<unknown, unknown> | Set<unknown>, key: unknown, value: unknown): void {
  if (target instanceof ObjectBuilder) target.put(key as string, value)
  else putEntry(target, key, value)
}

const storedBytes = (tag: number, bytes: Uint8Array): object => Mark.add(tag === TAG.buffer ? asBuffer(bytes) : bytes)
