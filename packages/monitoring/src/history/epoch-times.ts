// Records the start times of epochs from a server's events. This is needed because the config service stores only the
// order of epochs.
import type { GroupName } from '@coppice/protocol'
import { setNewest } from '@coppice/protocol'
import { wallMs } from '@coppice/runtime'
import type { LogFields, Logger } from '@coppice/runtime/server'

const MAX_ENTRIES = 256

export class EpochTimes {
  readonly #begun = new Map<string, readonly [epoch: number, atMs: number]>()
  readonly #own: GroupName

  /** `own` is the default for events that have no `group` field. */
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
    // Keep the first time that was recorded for an epoch, because a restarted server logs its current epoch again.
    if (typeof epoch !== 'number' || this.#begun.has(key)) return
    setNewest(this.#begun, key, [epoch, wallMs()], MAX_ENTRIES)
  }
}
