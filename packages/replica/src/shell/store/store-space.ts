// Owns the disk space of a store when the disk is full (PROTOCOL 7 V4). A refused write first gets the log's idle files.
// A write that helps to free space then gets the ballast. After that, every write waits.
import { SpaceWait, type SpacePorts } from '@coppice/runtime/server'
import type { SpaceHost } from './storage.ts'

/** Says whether a write helps to free space. It is asked at each refusal, because that may change while it waits. */
type FreesSpace = () => boolean

export class StoreSpace {
  /** Deletes a file that the log would have reused. Resolves to false if there is none. */
  dropIdleFile: () => Promise<boolean> = async () => false
  readonly #wait: SpaceWait
  #ballast: SpaceHost['ballast']

  constructor(ports?: SpacePorts) {
    this.#wait = new SpaceWait(ports)
  }

  /** Until this is called, a refused write fails. */
  serve({ ballast, warn }: SpaceHost): void {
    this.#ballast = ballast
    this.#wait.begin(warn)
  }

  /** Lets the waiting writes fail, so that the store can close. */
  close(): void {
    this.#wait.end()
  }

  isRefused(path: string): boolean {
    return this.#wait.isRefused(path)
  }

  /** Waits until the disk takes the write. */
  retry<T>(path: string, write: () => Promise<T>, freesSpace: FreesSpace): Promise<T> {
    return this.#wait.retry(path, write, () => this.#makeRoom(freesSpace))
  }

  /** Rejects if no space can be found now. The caller keeps the data, and tries again later. */
  attempt<T>(path: string, write: () => Promise<T>, freesSpace: FreesSpace): Promise<T> {
    return this.#wait.attempt(path, write, () => this.#makeRoom(freesSpace))
  }

  async #makeRoom(freesSpace: FreesSpace): Promise<boolean> {
    return (await this.dropIdleFile()) || (freesSpace() && (await this.#ballast?.release()) === true)
  }
}
