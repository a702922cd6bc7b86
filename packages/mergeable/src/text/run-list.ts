// The runs of a shared text in memory: an immutable list of short chunks. A change copies only the chunks that it
// touches, so two versions of a text share all other chunks, and comparing them skips those by identity.
import type { Chars } from '../structure/chars.ts'
import { appendRun, type TextRun } from './runs.ts'

/** A chunk with more pieces or characters than this is cut into chunks of half the size. */
const MAX_CHUNK_PIECES = 64
const MAX_CHUNK_CHARS = 1_024

/** The part of a run that lies in one chunk. It is not empty, and does not separate a surrogate pair. */
export interface Piece {
  readonly writer: string
  readonly offset: number
  readonly text: string
  /** The length of `text` in the stored JSON, where some characters are escaped. */
  readonly storedChars: number
  /** The length of `headOf(piece)`. */
  readonly headChars: number
}

export function pieceOf(writer: string, offset: number, text: string): Piece {
  const headChars = JSON.stringify(writer).length + String(offset).length + 7
  return { writer, offset, text, storedChars: JSON.stringify(text).length - 2, headChars }
}

export function runOf({ writer, offset, text }: Piece): TextRun {
  return [writer, offset, text]
}

/** The stored JSON between the characters of two runs, the second of which begins with `piece`. */
function headOf({ writer, offset }: Piece): string {
  return `"],[${JSON.stringify(writer)},${offset},"`
}

/** Whether two adjacent pieces belong to one run. */
export function continues(previous: Piece, piece: Piece): boolean {
  return previous.offset + previous.text.length === piece.offset && previous.writer === piece.writer
}

function slicePiece(piece: Piece, from: number, to: number): Piece {
  if (to - from === piece.text.length) return piece
  return pieceOf(piece.writer, piece.offset + from, piece.text.slice(from, to))
}

export class Chunk {
  /** At least one piece. No piece continues the previous one, but the first can continue the previous chunk. */
  readonly pieces: readonly Piece[]
  readonly length: number
  /** The length of `body`. */
  readonly bodyChars: number
  #body: string | undefined = undefined
  #head: string | undefined = undefined
  #ends: Map<string, number> | undefined = undefined

  constructor(pieces: readonly Piece[]) {
    let length = 0
    let bodyChars = -pieces[0]!.headChars
    for (const piece of pieces) {
      length += piece.text.length
      bodyChars += piece.headChars + piece.storedChars
    }
    this.pieces = pieces
    this.length = length
    this.bodyChars = bodyChars
  }

  /** `headOf` the first piece. */
  get head(): string {
    return (this.#head ??= headOf(this.pieces[0]!))
  }

  /** The stored JSON from the chunk's first character to its last. It does not depend on the neighbouring chunks. */
  get body(): string {
    return (this.#body ??= this.pieces
      .map((piece, i) => (i === 0 ? '' : headOf(piece)) + JSON.stringify(piece.text).slice(1, -1))
      .join(''))
  }

  /** For each writer in the chunk, the offset after its highest character id. */
  get ends(): ReadonlyMap<string, number> {
    if (this.#ends !== undefined) return this.#ends
    const ends = new Map<string, number>()
    for (const { writer, offset, text } of this.pieces)
      ends.set(writer, Math.max(ends.get(writer) ?? 0, offset + text.length))
    return (this.#ends = ends)
  }
}

/** Whether a run begins with the first character of `chunks[i]`. */
export function beginsRun(chunks: readonly Chunk[], i: number): boolean {
  return i === 0 || !continues(chunks[i - 1]!.pieces.at(-1)!, chunks[i]!.pieces[0]!)
}

/** The characters of stored JSON that the chunks in [from, to) contribute, each with the head that precedes it. */
export function storedCharsOf(chunks: readonly Chunk[], from: number, to: number): number {
  let sum = 0
  for (let i = from; i < to && i < chunks.length; i++)
    sum += chunks[i]!.bodyChars + (beginsRun(chunks, i) ? chunks[i]!.pieces[0]!.headChars : 0)
  return sum
}

export function runsOf(chunks: readonly Chunk[]): TextRun[] {
  const runs: TextRun[] = []
  for (const { pieces } of chunks) for (const piece of pieces) appendRun(runs, runOf(piece))
  return runs
}

/** Collects pieces and existing chunks, in order, into chunks of a bounded size. */
export class ChunkWriter {
  readonly #chunks: Chunk[] = []
  /** The pieces after the last chunk, and the number of their characters. */
  #pieces: Piece[] = []
  #chars = 0

  /** Whether the pieces after the last chunk are too few for a chunk of their own. */
  get isShort(): boolean {
    return this.#chars > 0 && this.#chars < MAX_CHUNK_CHARS / 8 && this.#pieces.length < MAX_CHUNK_PIECES / 8
  }

  piece(piece: Piece): void {
    const pieces = this.#pieces
    const last = pieces[pieces.length - 1]
    this.#chars += piece.text.length
    if (last === undefined || !continues(last, piece)) pieces.push(piece)
    else {
      const { writer, offset, text, storedChars, headChars } = last
      pieces[pieces.length - 1] = {
        writer,
        offset,
        text: text + piece.text,
        storedChars: storedChars + piece.storedChars,
        headChars,
      }
    }
  }

  runs(runs: readonly TextRun[]): void {
    for (const [writer, offset, text] of runs) if (text !== '') this.piece(pieceOf(writer, offset, text))
  }

  /** Adds the characters of a chunk that lie in [from, to), counted from the start of the chunk. */
  part({ pieces }: Chunk, from = 0, to = Infinity): void {
    let start = 0
    for (let i = 0; i < pieces.length && start < to; i++) {
      const piece = pieces[i]!
      const end = start + piece.text.length
      if (end > from) this.piece(slicePiece(piece, Math.max(from, start) - start, Math.min(to, end) - start))
      start = end
    }
  }

  /** Adds a whole chunk, which is shared with its present list unless it has to take up a few pieces. */
  chunk(chunk: Chunk): void {
    if (this.isShort) this.part(chunk)
    else {
      this.#flush()
      this.#chunks.push(chunk)
    }
  }

  finish(): readonly Chunk[] {
    this.#flush()
    return this.#chunks
  }

  #flush(): void {
    const pieces = this.#pieces
    if (pieces.length === 0) return
    if (pieces.length <= MAX_CHUNK_PIECES && this.#chars <= MAX_CHUNK_CHARS) this.#chunks.push(new Chunk(pieces))
    else this.#cut(pieces)
    this.#pieces = []
    this.#chars = 0
  }

  #cut(pieces: readonly Piece[]): void {
    let open: Piece[] = []
    let free = MAX_CHUNK_CHARS / 2
    let left = this.#chars
    for (const [i, piece] of pieces.entries()) {
      for (let from = 0; from < piece.text.length;) {
        // The last chunk also takes a short remainder.
        const isLast = left < free + MAX_CHUNK_CHARS / 4 && open.length + pieces.length - i < MAX_CHUNK_PIECES * 0.75
        let to = isLast ? piece.text.length : Math.min(piece.text.length, from + free)
        if (isLowSurrogate(piece.text.charCodeAt(to))) to++
        open.push(slicePiece(piece, from, to))
        free -= to - from
        left -= to - from
        from = to
        if (left > 0 && (isLast || (free > 0 && open.length < MAX_CHUNK_PIECES / 2))) continue
        this.#chunks.push(new Chunk(open))
        open = []
        free = MAX_CHUNK_CHARS / 2
      }
    }
  }
}

export function isLowSurrogate(code: number): boolean {
  return (code & 0xfc00) === 0xdc00
}

/** The runs of a text. As `Chars`, it is the text that the application sees. */
export class RunList implements Chars {
  static readonly EMPTY = new RunList([], 0, 0)
  readonly chunks: readonly Chunk[]
  readonly length: number
  /** The result of the function `hasUniqueIds`, if it is known. */
  hasUniqueIds: boolean | undefined = undefined
  /** `storedCharsOf` all chunks. */
  readonly #storedChars: number
  /** The chunk that was read last, and the position of its first character. Searches start there. */
  #chunk = 0
  #start = 0

  private constructor(chunks: readonly Chunk[], length: number, storedChars: number) {
    this.chunks = chunks
    this.length = length
    this.#storedChars = storedChars
  }

  static of(chunks: readonly Chunk[]): RunList {
    const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0)
    return new RunList(chunks, length, storedCharsOf(chunks, 0, chunks.length))
  }

  static fromRuns(runs: readonly TextRun[]): RunList {
    const writer = new ChunkWriter()
    writer.runs(runs)
    return RunList.of(writer.finish())
  }

  /** The length of the stored JSON, which begins with `[[` where a head has `"],[`, and ends with `"]]`. */
  get storedLength(): number {
    return this.length === 0 ? 2 : this.#storedChars + 1
  }

  charCodeAt(at: number): number {
    const { pieces } = this.chunks[this.#seek(at)]!
    let offset = at - this.#start
    let i = 0
    while (offset >= pieces[i]!.text.length) offset -= pieces[i++]!.text.length
    return pieces[i]!.text.charCodeAt(offset)
  }

  slice(from: number, to: number): string {
    const end = Math.min(to, this.length)
    if (from >= end) return ''
    const texts: string[] = []
    let i = this.#seek(from)
    for (let start = this.#start; start < end; start += this.chunks[i++]!.length)
      for (const { text } of this.chunks[i]!.pieces) texts.push(text)
    return texts.join('').slice(from - this.#start, end - this.#start)
  }

  /**
   * Replaces the characters in [from, to) with runs whose ids are not in the text. Neither position may separate a
   * surrogate pair.
   */
  spliced(from: number, to: number, runs: readonly TextRun[]): RunList {
    if (this.length === 0) return RunList.fromRuns(runs)
    const { chunks } = this
    const writer = new ChunkWriter()
    // Start in the chunk of the previous character, whose run continues during typing.
    const first = this.#seek(Math.max(0, from - 1))
    const start = this.#start
    writer.part(chunks[first]!, 0, from - start)
    writer.runs(runs)
    let next = this.#seek(Math.max(0, to - 1))
    writer.part(chunks[next++]!, to - this.#start)
    if (writer.isShort && next < chunks.length) writer.part(chunks[next++]!)
    const written = writer.finish()
    const all =
      written.length === 1
        ? chunks.toSpliced(first, next - first, written[0]!)
        : chunks.slice(0, first).concat(written, chunks.slice(next))
    const list = new RunList(
      all,
      runs.reduce((sum, run) => sum + run[2].length, this.length - (to - from)),
      this.#storedChars -
        storedCharsOf(chunks, first, next + 1) +
        storedCharsOf(all, first, first + written.length + 1),
    )
    list.hasUniqueIds = this.hasUniqueIds || undefined
    list.#chunk = first
    list.#start = start
    return list
  }

  /** Returns the index of the chunk that contains a character, and sets `#start` to the position of that chunk. */
  #seek(at: number): number {
    const { chunks } = this
    while (at < this.#start) this.#start -= chunks[--this.#chunk]!.length
    while (at >= this.#start + chunks[this.#chunk]!.length) this.#start += chunks[this.#chunk++]!.length
    return this.#chunk
  }
}

/** A stretch of several versions of a text: the chunks in which they differ, and then chunks that they all share. */
export interface Stretch {
  /** For each version, its own chunks. */
  readonly own: readonly (readonly Chunk[])[]
  readonly shared: readonly Chunk[]
}

/** Divides versions of a text into stretches, in order. Only the last stretch can be without shared chunks. */
export function stretchesOf(lists: readonly RunList[]): readonly Stretch[] {
  const all = lists.map(({ chunks }) => chunks)
  const first = all[0]!
  const positions: ReadonlyMap<Chunk, number>[] = []
  const stretches: Stretch[] = []
  // For each version, the index of its first chunk that is not in a stretch yet.
  let from = all.map(() => 0)
  const indexIn = (chunks: readonly Chunk[], n: number, i: number): number => {
    if (n === 0) return i
    // A change replaces few chunks, so a short search usually saves building the map.
    const near = chunks.slice(from[n], from[n]! + 8).indexOf(first[i]!)
    if (near >= 0) return from[n]! + near
    if (i - from[0]! < 4) return -1
    return (positions[n] ??= new Map(chunks.map((chunk, at) => [chunk, at]))).get(first[i]!) ?? -1
  }
  for (let i = 0; i < first.length; i = Math.max(i + 1, from[0]!)) {
    const found = all.map((chunks, n) => indexIn(chunks, n, i))
    if (found.some((at, n) => at < from[n]!)) continue
    let count = first.length - i
    for (let n = 1; n < all.length; n++) {
      let same = 1
      while (same < count && all[n]![found[n]! + same] === first[i + same]) same++
      count = same
    }
    stretches.push({ own: all.map((chunks, n) => chunks.slice(from[n], found[n])), shared: first.slice(i, i + count) })
    from = found.map((at) => at + count)
  }
  stretches.push({ own: all.map((chunks, n) => chunks.slice(from[n])), shared: [] })
  return stretches
}
