// What the simulated store's second version has beside merges: it counts operations. So a replica
// that applies an entry by another version than was in force there has another state (I9).
import { readU53, writeU53 } from '@coppice/protocol'
import type { StateCapture, StateHashing, StateLoader } from '@coppice/replica'

const FIRST = 'vkv/3'
const COUNTING = 'vkv/7 counting'
/** Digests of the two versions, oldest first. */
export const TWO_VERSIONS: readonly string[] = [FIRST, COUNTING]

/** The store's own version below one of these. */
export function versionBelow(version: string): string {
  return version.split(' ')[0]!
}

/** What programs can write that speak the first version of the protocol. */
export const OLD_LOG_FORMAT = 2

export class OperationCount {
  digest = FIRST
  value = 0

  use(version: string): void {
    if (version !== this.digest) this.value = 0
    this.digest = version
  }

  applied(): void {
    if (this.digest === COUNTING) this.value++
  }

  /** A capture that begins with the count, where there is one. */
  before(capture: StateCapture): StateCapture {
    if (this.digest !== COUNTING) return capture
    let head: Uint8Array | undefined = new Uint8Array(8)
    writeU53(head, 0, this.value)
    const next = (maxBytes: number): Uint8Array | undefined => {
      const piece = head ?? capture.next(maxBytes)
      head = undefined
      return piece
    }
    return { next, release: () => capture.release() }
  }

  loadedBefore(loader: StateLoader): StateLoader {
    let isFirst = this.digest === COUNTING
    const add = (piece: Uint8Array): void => {
      if (isFirst) this.value = readU53(piece, 0)
      else loader.add(piece)
      isFirst = false
    }
    return { add, finish: () => loader.finish() }
  }

  withHash(hashing: StateHashing): StateHashing {
    const { value } = this
    return {
      next: () => hashing.next(),
      get value() {
        return `${hashing.value} ${value}`
      },
      release: () => hashing.release(),
    }
  }
}
