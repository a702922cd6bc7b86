// Counts epoch changes and their pauses, from the events of the config server that led them.
import { causeSchema, Durations, type Cause, type EpochStats, type EventName } from '@coppice/protocol'
import type { LogFields } from '@coppice/runtime/server'

export class EpochCounts {
  /** All counters start at zero, so that Prometheus sees the first increase. */
  readonly #changes = Object.fromEntries(causeSchema.options.map((cause) => [cause, 0])) as Record<Cause, number>
  readonly #writePauses = new Durations()
  readonly #readPauses = new Durations()

  onEvent(name: EventName, fields: LogFields): void {
    if (name === 'attemptActivated') this.#changes[fields['cause'] as Cause]++
    else if (name === 'epochMeasured') {
      this.#writePauses.add(fields['writePauseMs'] as number)
      this.#readPauses.add(fields['readPauseMs'] as number)
    }
  }

  get stats(): EpochStats {
    const [writePauses, readPauses] = [this.#writePauses.counted, this.#readPauses.counted]
    return { changes: this.#changes, writePauses, readPauses }
  }
}
