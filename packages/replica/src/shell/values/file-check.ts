// Finds the damage to value files that reads do not show, because the files are open and their indexes are in memory
// (PROTOCOL 7 V6). For the same reason, a deleted file and a damaged index can be written again without a peer.
import { join } from 'node:path'
import { covering, rangeOf, type AddressRange, type FileDamage } from '../../core/journal/scrub-ports.ts'
import { gapsOf } from '../../core/journal/values/packing.ts'
import type { ValueFile } from './value-file.ts'
import type { ValueFiles } from './value-files.ts'

const RETRY_MS = 10_000

export class ValueFileCheck {
  readonly #files: ValueFiles
  /** The address range of the values that were missing when the store was loaded, until they are reported. */
  #missing: AddressRange | undefined
  #retryAt = 0
  /** The deleted files that have been reported as not yet written again. */
  readonly #unrestored = new WeakSet<ValueFile>()

  constructor(files: ValueFiles) {
    this.#files = files
  }

  /** Notes the values of a stored chunk for which a file is missing or too short. No value is read. */
  expectValuesOf(chunk: Uint8Array): void {
    for (const value of gapsOf(chunk))
      if (!this.#files.has(value)) this.#missing = covering(this.#missing, rangeOf(value))
  }

  async findDamage(report: (damage: FileDamage) => void): Promise<void> {
    const { dir, files, ports } = this.#files
    if (this.#missing !== undefined) report({ reason: `${dir} lacks values of the snapshot`, values: this.#missing })
    this.#missing = undefined
    if (files.length === 0) return
    const names = new Set(await ports.fs.list(dir))
    for (const file of files) {
      if (!file.handle.isOpen) continue
      const { size, links } = file.handle.stat()
      if (size < file.size || file.wasCut) {
        await this.#unlessRemoved(file, this.#files.extend(file))
        report({ reason: `${this.#pathOf(file)} was truncated`, values: { from: file.from, to: file.to } })
      }
      const isGone = (links === 0 || !names.has(file.name)) && this.#files.files.includes(file)
      if (isGone && ports.now() >= this.#retryAt) await this.#unlessRemoved(file, this.#restore(file, report))
    }
  }

  /** Returns the paths of the files whose indexes were damaged. */
  async restoreIndexes(): Promise<string[]> {
    const paths: string[] = []
    for (const file of this.#files.files)
      if (file.isCompacted && (await this.#unlessRemoved(file, file.restoreIndex()))) paths.push(this.#pathOf(file))
    return paths
  }

  async #restore(file: ValueFile, report: (damage: FileDamage) => void): Promise<void> {
    const reason = `${this.#pathOf(file)} was deleted or replaced`
    await this.#files.restore(file).catch((error: Error) => {
      this.#retryAt = this.#files.ports.now() + RETRY_MS
      const message = `${reason}, and cannot be written again: ${error.message}`
      if (this.#files.files.includes(file) && !this.#unrestored.has(file)) report({ reason: message })
      this.#unrestored.add(file)
      throw new Error(message)
    })
    report({ reason, isRestored: true })
  }

  /** Compaction may close a file at any time. */
  #unlessRemoved<T>(file: ValueFile, work: Promise<T>): Promise<T | undefined> {
    return work.catch((error: unknown) => {
      if (this.#files.files.includes(file)) throw error
      return undefined
    })
  }

  #pathOf({ name }: ValueFile): string {
    return join(this.#files.dir, name)
  }
}
