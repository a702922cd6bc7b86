// Logs when this server runs low on space, and when its group stops or resumes accepting operations that need space.
import { shortageOf } from '@coppice/protocol'
import type { Shared } from './shared.js'

export class SpaceAlarms {
  readonly #s: Shared
  #diskLow = false
  #memoryLow = false
  #refuses = false

  constructor(shared: Shared) {
    this.#s = shared
  }

  /** Checks for a change, and logs it. */
  look(): void {
    const s = this.#s
    const { freeDiskBytes, memory, ofGroup } = s.space
    const diskLow = shortageOf({ freeDiskBytes }) !== undefined
    const memoryLow = shortageOf({ freeDiskBytes: Infinity, memory }) !== undefined
    const refuses = s.leading && ofGroup !== undefined
    if (diskLow && !this.#diskLow) s.event('diskLow', { freeDiskBytes })
    if (memoryLow && !this.#memoryLow) s.event('memoryLow', { ...memory })
    if (refuses && !this.#refuses) s.event('noSpace', { why: ofGroup })
    if (!refuses && this.#refuses) s.event('spaceAgain', {})
    this.#diskLow = diskLow
    this.#memoryLow = memoryLow
    this.#refuses = refuses
  }
}
