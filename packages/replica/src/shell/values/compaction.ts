// One cycle of reclaiming the space of the value files (PROTOCOL 7 V4). The caller marks every value that is still needed.
// Files without any are then removed, and files with few are rewritten. Addresses do not change, so nothing that refers
// to a value is involved, and a crash at any moment loses nothing.
import { assert } from '@coppice/protocol'
import { encodeIndex, type Run, type ValueFile } from './value-file.js'
import type { ValueFiles } from './value-files.js'

/** A mark is one number, offset × LENGTHS + length, so that marks take little memory and sort by offset. */
const LENGTHS = 2 ** 25
/** A file is copied in pieces of this size. */
const PIECE_BYTES = 2 * 1024 * 1024
/** A file below this fraction of the usual size is merged with its neighbours. */
const SMALL_PART = 1 / 8

interface Source {
  readonly file: ValueFile
  marks: Float64Array
  count: number
  keptBytes: number
}

export class Compaction {
  readonly #files: ValueFiles
  /** In the order of their addresses. */
  readonly #sources = new Map<ValueFile, Source>()

  /** Only files that lie wholly below the address `end` are affected. */
  constructor(files: ValueFiles, end: number) {
    this.#files = files
    for (const file of files.files)
      if (file.to <= end && file !== files.current)
        this.#sources.set(file, { file, marks: new Float64Array(16), count: 0, keptBytes: 0 })
  }

  /** Marks a value as needed. It may be marked several times. */
  keep(value: Run): void {
    const file = this.#files.fileAt(value.address)
    const source = file && this.#sources.get(file)
    const offset = source?.file.offsetOf(value) ?? -1
    if (source === undefined || offset < 0 || value.length >= LENGTHS) return
    if (source.count === source.marks.length) {
      const { marks } = source
      ;(source.marks = new Float64Array(2 * marks.length)).set(marks)
    }
    const mark = offset * LENGTHS + value.length
    assert(Number.isSafeInteger(mark), 'a value file is shorter than 256 MiB')
    source.marks[source.count++] = mark
  }

  /**
   * Rewrites the files of which at most `maxKeptPart` is needed. `pause` is awaited between steps, and may reject to end
   * the cycle. A file that cannot be rewritten does not keep the others from it; the first error is thrown at the end.
   */
  async sweep(maxKeptPart: number, pause: () => Promise<void>, fits: (bytes: number) => boolean): Promise<void> {
    for (const source of this.#sources.values()) {
      source.keptBytes = runsOf(source).reduce((sum, { length }) => sum + length, 0)
      if (source.count === 0) await this.#files.remove([source.file])
      await pause()
    }
    let failure: unknown
    // On a nearly full disk, the group that needs the least space makes room for the others.
    for (const group of this.#groups(maxKeptPart).sort((a, b) => keptIn(a) - keptIn(b))) {
      await pause()
      if (!fits(keptIn(group))) throw failure ?? new Error('the disk has no space for rewriting a file')
      const files = group.map(({ file }) => file)
      await this.#files.replace(files, (target) => copy(group, target, pause)).catch((error) => (failure ??= error))
    }
    if (failure !== undefined) throw failure
  }

  /** Returns the lists of adjacent files that each become one file. */
  #groups(maxKeptPart: number): Source[][] {
    const { fileBytes } = this.#files
    const isSparse = ({ file, keptBytes }: Source): boolean => keptBytes <= maxKeptPart * file.size
    const groups: Source[][] = [[]]
    for (const source of this.#sources.values()) {
      if (source.count === 0) continue
      const isRewritten = isSparse(source) || source.file.size < SMALL_PART * fileBytes
      if (!isRewritten || keptIn(groups.at(-1)!) + source.keptBytes > fileBytes) groups.push([])
      if (isRewritten) groups.at(-1)!.push(source)
    }
    return groups.filter((group) => group.length > 1 || group.some(isSparse))
  }
}

const keptIn = (group: readonly Source[]): number => group.reduce((sum, { keptBytes }) => sum + keptBytes, 0)

/** Returns the marked bytes of a file as runs that ascend and do not overlap. */
function runsOf({ file, marks, count }: Source): (Run & { readonly offset: number })[] {
  const runs: (Run & { readonly offset: number })[] = []
  for (const mark of marks.subarray(0, count).sort()) {
    const offset = Math.floor(mark / LENGTHS)
    const length = mark - offset * LENGTHS
    const address = file.addressAt(offset)
    const last = runs.at(-1)
    if (last === undefined || address > last.address + last.length) runs.push({ address, length, offset })
    else {
      assert(address - last.address === offset - last.offset, 'adjacent addresses are adjacent in their file')
      last.length = Math.max(last.length, address + length - last.address)
    }
  }
  return runs
}

/** The bytes are copied as they are. Each reference has the checksum of its value, so damage stays detectable. */
async function copy(group: readonly Source[], target: ValueFile, pause: () => Promise<void>): Promise<void> {
  const lists = group.map(runsOf)
  const index = encodeIndex(lists.flat())
  await target.append([index])
  const piece = new Uint8Array(PIECE_BYTES)
  for (const [i, { file }] of group.entries()) {
    const runs = lists[i]!
    for (let next = 0, from = 0; next < runs.length; from += PIECE_BYTES) {
      from = Math.max(from, runs[next]!.offset)
      const to = Math.min(from + PIECE_BYTES, file.size)
      const { bytesRead } = await file.handle.read(piece, 0, to - from, from)
      if (bytesRead < to - from) throw new Error(`${file.name} ends at byte ${from + bytesRead}`)
      let kept = 0
      for (; next < runs.length && runs[next]!.offset < to; next++) {
        const { offset, length } = runs[next]!
        const [start, end] = [Math.max(offset, from), Math.min(offset + length, to)]
        piece.copyWithin(kept, start - from, end - from)
        kept += end - start
        if (offset + length > to) break
      }
      await target.append([piece.subarray(0, kept)])
      await pause()
    }
  }
  assert(target.size === index.length + keptIn(group), 'a compacted file has all marked bytes')
}
