// Logs when this server runs low on space, and when its group stops or resumes accepting operations that need space.
import { shortageOf } from '@coppice/protocol'
import type { Services } from '../../services/services.ts'

type Needs = Pick<Services, 'role' | 'space' | 'step'>

export class SpaceAlarms {
  readonly #s: Needs
  #diskLow = false
  #memoryLow = false
  #refuses = false

  constructor(s: Needs) {
    this.#s = s
  }

  /** Checks for a change, and logs it. */
  look(): void {
    const s = this.#s
    const { freeDiskBytes, memory, ofGroup } = s.space
    const diskLow = shortageOf({ freeDiskBytes }) !== undefined
    const memoryLow = shortageOf({ freeDiskBytes: Infinity, memory }) !== undefined
    const refuses = s.role.leading && ofGroup !== undefined
    if (diskLow && !this.#diskLow) s.step.event('diskLow', { freeDiskBytes })
    if (memoryLow && !this.#memoryLow) s.step.event('memoryLow', { ...memory })
    if (refuses && !this.#refuses) s.step.event('noSpace', { why: ofGroup })
    if (!refuses && this.#refuses) s.step.event('spaceAgain', {})
    this.#diskLow = diskLow
    this.#memoryLow = memoryLow
    this.#refuses = refuses
  }
}
