// Keeps the progress of the scrub across restarts (PROTOCOL 7 V6). The file is not synced. If it is missing or damaged, a
// new pass begins.
import type { FileSystem } from '@coppice/runtime/server'
import type { ScrubProgress } from '../../../core/journal/scrub-ports.ts'
import { verifyChecksum, withChecksum } from '../lmdb/checksummed-bytes.ts'
import { writeAll } from '../write-all.ts'

/** The file keeps its length unless the cursor is a long key or values were cured, so that one write replaces it. */
const MIN_CHARS = 400

export class ScrubFile {
  readonly #fs: FileSystem
  readonly #path: string
  #progress: ScrubProgress | undefined
  #written: Promise<void> = Promise.resolve()
  #warn: ((message: string) => void) | undefined

  /** Every file whose name begins like lmdb's counts as a part of the store. */
  constructor(fs: FileSystem, storePath: string) {
    this.#fs = fs
    this.#path = `${storePath}-scrub`
  }

  /** `warn` receives the first failure. */
  async load(warn: (message: string) => void): Promise<ScrubProgress> {
    if (this.#progress !== undefined) return this.#progress
    this.#warn = warn
    const bytes = await this.#read().then(verifyChecksum, (error: NodeJS.ErrnoException) =>
      error.code === 'ENOENT' ? undefined : this.#report(error),
    )
    this.#progress = bytes === undefined ? {} : (JSON.parse(Buffer.from(bytes).toString()) as ScrubProgress)
    return this.#progress
  }

  get cured(): readonly number[] {
    return this.#progress?.cured ?? []
  }

  save(change: ScrubProgress): void {
    const progress = { ...this.#progress, ...change }
    this.#progress = progress
    this.#written = this.#written
      .then(() => (progress === this.#progress ? this.#write(progress) : undefined))
      .catch((error: Error) => this.#report(error))
  }

  close(): Promise<void> {
    return this.#written
  }

  async #read(): Promise<Uint8Array> {
    const file = await this.#fs.open(this.#path, 'read')
    try {
      const bytes = new Uint8Array(file.stat().size)
      await file.read(bytes, 0, bytes.length, 0)
      return bytes
    } finally {
      await file.close()
    }
  }

  async #write(progress: ScrubProgress): Promise<void> {
    const bytes = withChecksum(Buffer.from(JSON.stringify(progress).padEnd(MIN_CHARS)))
    const file = await this.#fs.open(this.#path, 'create')
    try {
      await writeAll(file, [bytes], 0)
      await file.truncate(bytes.length)
    } finally {
      await file.close()
    }
  }

  #report(error: Error): undefined {
    this.#warn?.(`${this.#path} cannot be used (${error.message}), so the scrub begins again after a restart`)
    this.#warn = undefined
  }
}
