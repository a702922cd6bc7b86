// Recognizes the errors with which a file system refuses new data, and waits for space (PROTOCOL 7 V4).
import { statfsSync } from 'node:fs'
import { constants } from 'node:os'
import { dirname } from 'node:path'
import { sleep } from '../process/time/sleep.ts'

const RETRY_MS = 500

/** Returns undefined for any other error. Node.js has no name for EDQUOT, so only the error's number shows a quota. */
export function noSpaceCodeOf(error: unknown): 'ENOSPC' | 'EDQUOT' | undefined {
  const { code, errno } = error as NodeJS.ErrnoException
  if (code === 'ENOSPC') return code
  return errno === -constants.errno.EDQUOT ? 'EDQUOT' : undefined
}

export interface SpacePorts {
  readonly sleep: (ms: number) => Promise<void>
  /** See the function of this name, which measures a disk of the host. */
  readonly explainNoSpace: (path: string, error: Error) => Error
}

/**
 * Repeats the writes of one store that its disk refuses for lack of space. Their errors name the path and the space
 * that is free at that moment. Any other error is passed on at once.
 */
export class SpaceWait {
  /** Set while a server runs on the store. A command, and a server that stops, get the error instead of waiting. */
  #warn: ((message: string) => void) | undefined
  /** The paths whose last write was refused. Only the first refusal is logged. */
  readonly #refused = new Set<string>()
  readonly #ports: SpacePorts

  constructor(ports: SpacePorts = { sleep, explainNoSpace }) {
    this.#ports = ports
  }

  begin(warn: (message: string) => void): void {
    this.#warn = warn
  }

  end(): void {
    this.#warn = undefined
  }

  /** Whether the last write to `path` was refused. */
  isRefused(path: string): boolean {
    return this.#refused.has(path)
  }

  /** Repeats `write` for as long as `makeRoom` frees some space, and then rejects. */
  async attempt<T>(path: string, write: () => Promise<T>, makeRoom?: () => Promise<boolean>): Promise<T> {
    for (;;) {
      try {
        const result = await write()
        this.#refused.delete(path)
        return result
      } catch (error) {
        if (noSpaceCodeOf(error) === undefined) throw error
        if (await makeRoom?.()) continue
        const refusal = this.#ports.explainNoSpace(path, error as Error)
        if (!this.#refused.has(path)) this.#warn?.(`${refusal.message}; the server waits for space`)
        this.#refused.add(path)
        throw refusal
      }
    }
  }

  /** Like `attempt`, but waits for space instead of rejecting. */
  async retry<T>(path: string, write: () => Promise<T>, makeRoom?: () => Promise<boolean>): Promise<T> {
    for (;;) {
      try {
        return await this.attempt(path, write, makeRoom)
      } catch (error) {
        if (noSpaceCodeOf(error) === undefined || this.#warn === undefined) throw error
        await this.#ports.sleep(RETRY_MS)
      }
    }
  }
}

/**
 * If a write to `path` has failed for lack of space, returns an error that names the path and the space that is free now.
 * Any other error is returned as it is.
 */
export function explainNoSpace<E>(path: string, error: E): E | Error {
  const code = noSpaceCodeOf(error)
  if (code === undefined) return error
  try {
    const { bavail, frsize } = statfsSync(dirname(path))
    const freeMib = Math.floor((bavail * frsize) / 2 ** 20)
    return noSpaceError(code, `the disk has no space for ${path} (${code}, ${freeMib} MiB free)`)
  } catch {
    // The first error names the cause.
    return error
  }
}

/** Returns an error that `noSpaceCodeOf` recognizes, like one of the operating system. */
export function noSpaceError(code: 'ENOSPC' | 'EDQUOT', message: string): Error {
  return Object.assign(new Error(message), { code, errno: -constants.errno[code], syscall: 'write' })
}
