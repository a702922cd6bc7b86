// The later versions of the simulated store support merges, and also count operations. Because of the count, a
// replica that applies an entry with the wrong version ends up in a different state. The oracle detects that difference
// (I9).
import { readU53, writeU53 } from '@coppice/protocol'
import type { StateCapture, StateHashing, StateLoader } from '@coppice/replica'

/** The length of the piece that holds the count. No piece of the key-value store has it. */
export const COUNT_BYTES = 8
const FIRST = 'vkv/3'
/** The digests of the version before any switch, of the previous release's newest one, and of today's. */
export const VERSIONS: readonly string[] = [FIRST, 'vkv/13 counting', 'vkv/14 counting']

/** Given the name of a simulated version, returns the version of the underlying key-value store. */
export function versionBelow(version: string): string {
  return version.split(' ')[0]!
}

export class OperationCount {
  digest = FIRST
  value = 0

  use(version: string): void {
    if (version !== this.digest) this.value = 0
    this.digest = version
  }

  applied(): void {
    if (this.digest !== FIRST) this.value++
  }

  /** Prepends the operation count to a capture of the state, if the current version counts operations. */
  before(capture: StateCapture): StateCapture {
    if (this.digest === FIRST) return capture
    let head: Uint8Array | undefined = new Uint8Array(COUNT_BYTES)
    writeU53(head, 0, this.value)
    const next = (maxBytes: number): Uint8Array | undefined => {
      const piece = head ?? capture.next(maxBytes)
      head = undefined
      return piece
    }
    return {
      next,
      release: () => capture.release(),
      get gaps() {
        return capture.gaps
      },
    }
  }

  loadedBefore(loader: StateLoader): StateLoader {
    let isFirst = this.digest !== FIRST
    const add = (piece: Uint8Array): void => {
      if (isFirst) this.value = readU53(piece, 0)
      else loader.add(piece)
      isFirst = false
    }
    return { add, addPacked: (piece, gaps) => loader.addPacked!(piece, gaps), finish: () => loader.finish() }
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
