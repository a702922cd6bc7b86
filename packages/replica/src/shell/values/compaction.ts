// One cycle of reclaiming the space of the value files (PROTOCOL 7 V4). The caller marks every value that is still needed.
// Files without any are then removed, and files with few are rewritten. Addresses do not change, so nothing that refers
// to a value is involved, and a crash at any moment loses nothing.
import { assert } from '@coppice/protocol'
import { noSpaceCodeOf } from '@coppice/runtime/server'
import { bytesIn } from '../../core/journal/values/packing.ts'
import { Sweep, type KeptRun, type Run } from '../../core/journal/values/sweep.ts'
import { encodeIndex, type ValueFile } from './value-file.ts'
import type { ValueFiles } from './value-files.ts'

/** A file is copied in pieces of this size. */
const PIECE_BYTES = 2 * 1024 * 1024

type Attempt = (write: () => Promise<void>) => Promise<void>

export class Compaction {
  readonly #files: ValueFiles
  readonly #sweep: Sweep<ValueFile>

  /** Only files that lie wholly below the address `end` are affected. */
  constructor(files: ValueFiles, end: number) {
    this.#files = files
    const complete = files.files.filter((file) => file !== files.current)
    this.#sweep = new Sweep(complete, end, files.ports.sizes.values)
  }

  /** Marks a value as needed. It may be marked several times. */
  keep(value: Run): void {
    this.#sweep.keep(value)
  }

  /**
   * Rewrites the files of which at most `maxKeptPart` is needed. `pause` is awaited between steps, and may reject to end
   * the cycle. A file that cannot be rewritten does not keep the others from it; the first error is thrown at the end.
   * `attempt` runs every write, and may repeat it after making room.
   */
  async sweep(maxKeptPart: number, pause: () => Promise<void>, attempt: Attempt = (write) => write()): Promise<void> {
    let failure: unknown
    for (const step of this.#sweep.steps(maxKeptPart)) {
      if (step.op === 'remove') await this.#files.remove([step.file])
      await pause()
      if (step.op !== 'rewrite') continue
      const { files, runs } = step
      try {
        await this.#files.replace(files, (target) => copy(files, runs, target, pause, attempt))
      } catch (error) {
        failure ??= error
        // The later files are larger.
        if (noSpaceCodeOf(error) !== undefined) break
      }
    }
    if (failure !== undefined) throw failure
  }
}

/** The bytes are copied as they are. Each reference has the checksum of its value, so damage stays detectable. */
async function copy(
  files: readonly ValueFile[],
  lists: readonly KeptRun[][],
  target: ValueFile,
  pause: () => Promise<void>,
  attempt: Attempt,
): Promise<void> {
  const index = encodeIndex(lists.flat())
  await attempt(() => target.append([index]))
  const piece = new Uint8Array(Math.min(PIECE_BYTES, Math.max(...files.map(({ size }) => size))))
  for (const [i, file] of files.entries()) {
    const runs = lists[i]!
    for (let next = 0, from = 0; next < runs.length; from += PIECE_BYTES) {
      from = Math.max(from, runs[next]!.offset)
      const to = Math.min(from + PIECE_BYTES, file.size)
      const bytesRead = await file.handle.read(piece, 0, to - from, from)
      if (bytesRead < to - from) throw new Error(`${file.name} ends at byte ${from + bytesRead}`)
      let kept = 0
      for (; next < runs.length && runs[next]!.offset < to; next++) {
        const { offset, length } = runs[next]!
        const [start, end] = [Math.max(offset, from), Math.min(offset + length, to)]
        piece.copyWithin(kept, start - from, end - from)
        kept += end - start
        if (offset + length > to) break
      }
      await attempt(() => target.append([piece.subarray(0, kept)]))
      await pause()
    }
  }
  assert(target.size === index.length + bytesIn(lists.flat()), 'a compacted file has all marked bytes')
}
