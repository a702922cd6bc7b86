// Encodes the parts of a patch (format.ts) that are not containers: primitives, dates, byte arrays, keys and paths.
import type { BytesPort, Writer } from '@coppice/protocol'
import { writeSplice } from '../replay/splice.ts'
import { isBuffer } from '../data/bytes.ts'
import { Encoder, TAG } from '../data/encode.ts'
import { isLong, type Place, type Reads, type Sequence } from '../state/reads.ts'
import { PATCH, STEP, writeCount, writePair } from './format.ts'
import type { Locator } from './positions.ts'
import type { Run } from './runs.ts'
import { SequenceSources, type Source } from './sequence-sources.ts'

const tagOf = (value: Sequence): number =>
  typeof value === 'string' ? TAG.text : isBuffer(value) ? TAG.buffer : TAG.bytes

export class LeafWriter {
  readonly #out: Writer
  readonly #encoder: Encoder
  readonly #locator: Locator
  readonly #reads: Reads | undefined
  #sequences: SequenceSources | undefined

  /** Without `reads`, this writes log format 7. */
  constructor(out: Writer, port: BytesPort, locator: Locator, reads: Reads | undefined) {
    this.#out = out
    this.#encoder = new Encoder(out, port, 'state', Infinity)
    this.#locator = locator
    this.#reads = reads
  }

  value(value: unknown, base?: unknown): void {
    if (!isLong(value)) return value instanceof Uint8Array ? this.#content(value) : this.#encoder.value(value)
    const out = this.#out
    const own = isLong(base) && typeof base === typeof value ? { base } : undefined
    const sources = this.#sources
    if (sources === undefined)
      return own ? this.#content(value, ...writeSplice(out, value, own.base)) : this.#content(value)
    const runs = sources.runsOf(value, own)
    const isKept = runs[0]?.length !== value.length && sources.canKeep
    if (isKept) out.u8(PATCH.keep)
    if (runs.length === 0 || !this.#tryRuns(value, runs, own)) this.#content(value)
    // The paths within a value must not refer to the value itself.
    if (isKept) sources.keep(value)
  }

  /** With `isNested`, the path belongs to a reference inside another path, and holds no further references. */
  path(place: Place, isNested = false): void {
    this.#steps(place, isNested)
    this.#out.u8(STEP.end)
  }

  get #sources(): SequenceSources | undefined {
    return (this.#sequences ??= this.#reads && new SequenceSources(this.#reads.sequences, this.#locator))
  }

  #steps(place: Place, isNested: boolean): void {
    if (place.parent === undefined) return
    this.#steps(place.parent, isNested)
    const key = this.#locator.keyOf(place)
    this.#out.u8(place.isKey === true ? STEP.key : STEP.child)
    if (place.isKey === true) return writeCount(this.#out, key as number)
    const source = !isNested && isLong(key) ? this.#sources?.similarTo(key) : undefined
    if (source === undefined || source.base !== key) return this.#encoder.value(key)
    this.#select(source, true)
    this.#out.u8(PATCH.same)
  }

  /** Makes `source` the base of what follows. */
  #select(source: Source, isNested = false): void {
    if ('parent' in source) {
      this.#out.u8(PATCH.from)
      this.path(source, isNested)
    } else if (source.number === undefined) this.#out.u8(PATCH.same)
    else {
      this.#out.u8(PATCH.kept)
      writeCount(this.#out, source.number)
    }
  }

  /** Returns false, and writes nothing, if the paths and runs take more space than they save. */
  #tryRuns(value: Sequence, runs: readonly Run<Source>[], own: Source | undefined): boolean {
    const out = this.#out
    const begin = out.length
    let selected = own
    let written = 0
    let contentBytes = 0
    const fillUpTo = (end: number): void => {
      const before = out.length
      if (written < end) this.#content(value, written, end)
      contentBytes += out.length - before
    }
    out.u8(PATCH.runs)
    out.u8(tagOf(value))
    writeCount(out, value.length)
    for (const { source, at, start, length } of runs) {
      fillUpTo(at)
      if (source.base !== selected?.base) this.#select((selected = source))
      writePair(out, PATCH.copy, start, length)
      written = at + length
    }
    fillUpTo(value.length)
    const saves = out.length - begin - contentBytes < runs.reduce((sum, { length }) => sum + length, 0)
    if (!saves) out.length = begin
    return saves
  }

  #content(value: Sequence, start = 0, end = value.length): void {
    if (typeof value === 'string') return this.#encoder.value(value.slice(start, end))
    this.#out.u8(tagOf(value))
    this.#out.bytes(value.subarray(start, end))
  }
}
