// Decides which value files a cycle of reclaiming removes or rewrites, and which of their bytes stay (PROTOCOL 7 V4). The
// store on disk and the simulator's store both run this code, and only move the bytes.
import { assert, firstWhere } from '@coppice/protocol'
import { bytesIn } from './packing.ts'

/** A mark is one number, offset × LENGTHS + length, so that marks take little memory and sort by offset. */
const LENGTHS = 2 ** 25
/** A file below this fraction of the usual size is merged with its neighbours. */
const SMALL_PART = 1 / 8
/** Files are merged up to this fraction of the usual size, so that the ballast holds the result and a snapshot. */
const MERGED_PART = 1 / 2

/** Consecutive addresses. */
export interface Run {
  readonly address: number
  length: number
}

/** A run, and where it begins in its file. */
export interface KeptRun extends Run {
  readonly offset: number
}

/** A file of `size` bytes, which has some of the addresses [from, to). */
export interface SweptFile {
  readonly from: number
  readonly to: number
  readonly size: number
  /** Returns -1 if the file lacks the run. */
  offsetOf(run: Run): number
  addressAt(offset: number): number
}

export type SweepStep<File> =
  /** A file has been measured, and the caller may rest. */
  | { readonly op: 'pause' }
  | { readonly op: 'remove'; readonly file: File }
  /** Adjacent files become one, which has only these runs of each. */
  | { readonly op: 'rewrite'; readonly files: readonly File[]; readonly runs: readonly KeptRun[][] }

interface Source<File = SweptFile> {
  readonly file: File
  marks: Float64Array
  count: number
  keptBytes: number
}

export class Sweep<File extends SweptFile> {
  /** In the order of their addresses. */
  readonly #sources: readonly Source<File>[]
  readonly #fileBytes: number

  /** Only those of the ascending `files` that lie wholly below the address `end` are affected. */
  constructor(files: readonly File[], end: number, fileBytes: number) {
    this.#fileBytes = fileBytes
    this.#sources = files
      .filter(({ to }) => to <= end)
      .map((file) => ({ file, marks: new Float64Array(8), count: 0, keptBytes: 0 }))
  }

  /** Marks a value as needed. It may be marked several times. */
  keep(value: Run): void {
    const source = this.#sources[firstWhere(this.#sources, ({ file }) => file.from > value.address) - 1]
    const offset = source?.file.offsetOf(value) ?? -1
    if (source === undefined || offset < 0 || value.length >= LENGTHS) return
    if (source.count === source.marks.length) {
      const { marks } = source
      source.marks = new Float64Array(2 * marks.length)
      source.marks.set(marks)
    }
    const mark = offset * LENGTHS + value.length
    assert(Number.isSafeInteger(mark), 'a value file is shorter than 256 MiB')
    source.marks[source.count++] = mark
  }

  /** Removes the files without a mark, and rewrites those of which at most `maxKeptPart` is needed. */
  *steps(maxKeptPart: number): Generator<SweepStep<File>, void, void> {
    for (const source of this.#sources) {
      source.keptBytes = bytesIn(runsOf(source))
      yield source.count === 0 ? { op: 'remove', file: source.file } : { op: 'pause' }
    }
    // On a nearly full disk, the group that needs the least space makes room for the others.
    for (const group of this.#groups(maxKeptPart).sort((a, b) => keptIn(a) - keptIn(b)))
      yield { op: 'rewrite', files: group.map(({ file }) => file), runs: group.map(runsOf) }
  }

  /** Returns the lists of adjacent files that each become one file. */
  #groups(maxKeptPart: number): Source<File>[][] {
    const fileBytes = this.#fileBytes
    const isSparse = ({ file, keptBytes }: Source): boolean => keptBytes <= maxKeptPart * file.size
    const groups: Source<File>[][] = [[]]
    for (const source of this.#sources) {
      if (source.count === 0) continue
      const isRewritten = isSparse(source) || source.file.size < SMALL_PART * fileBytes
      if (!isRewritten || keptIn(groups.at(-1)!) + source.keptBytes > MERGED_PART * fileBytes) groups.push([])
      if (isRewritten) groups.at(-1)!.push(source)
    }
    return groups.filter((group) => group.length > 1 || group.some(isSparse))
  }
}

const keptIn = (group: readonly Source[]): number => group.reduce((sum, { keptBytes }) => sum + keptBytes, 0)

/** Returns the marked bytes of a file as runs that ascend and do not overlap. */
function runsOf({ file, marks, count }: Source): KeptRun[] {
  const runs: KeptRun[] = []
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
