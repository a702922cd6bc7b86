// Records when epochs began, from a server's events. The register stores only their order.
import type { GroupName } from '@coppice/protocol'
import { wallMs } from '@coppice/runtime'
import type { LogFields, Logger } from '@coppice/runtime/server'

const MAX_ENTRIES = 256

export class EpochTimes {
  readonly #begun = new Map<string, readonly [epoch: number, atMs: number]>()
  readonly #own: GroupName

  /** `own`: the group of events that name none. */
  constructor(own: GroupName) {
    this.#own = own
  }

  /** Wraps a logger, so that the start of each epoch is recorded. */
  hearing(logger: Logger): Logger {
    return {
      ...logger,
      event: (name, fields = {}) => {
        logger.event(name, fields)
        if (name === 'activated' || name === 'attemptActivated') this.#note(fields)
      },
    }
  }

  /** The start times of a group's recent epochs, by this server's clock. */
  of(group: GroupName): (readonly [epoch: number, atMs: number])[] {
    return [...this.#begun].filter(([key]) => key.startsWith(`${group} `)).map(([, begun]) => begun)
  }

  #note({ epoch, group = this.#own }: LogFields): void {
    const key = `${String(group)} ${String(epoch)}`
    // A restarted server logs its current epoch again.
    if (typeof epoch !== 'number' || this.#begun.has(key)) return
    this.#begun.set(key, [epoch, wallMs()])
    if (this.#begun.size > MAX_ENTRIES) this.#begun.delete(this.#begun.keys().next().value!)
  }
}
