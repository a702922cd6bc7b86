// Keeps the most recent events of a server for `/events` and the dashboard.
import { randomId, wallMs } from '@coppice/runtime'
import { plainFields, type LogFields, type Logger } from '@coppice/runtime/server'
import type { LoggedEvent } from './event-messages.ts'

const NEWEST = 1_000

/** An event, with its sequence number and time. */
export interface HappenedEvent extends LoggedEvent {
  /** The sequence number within this process, starting at 1. */
  readonly number: number
  /** By the server's clock, ms since 1970. */
  readonly atMs: number
}

export class EventRing {
  /** Identifies this process, because sequence numbers start again after a restart. */
  readonly run = randomId()
  readonly #events: HappenedEvent[] = []
  readonly #waiting = new Set<() => void>()
  readonly #defaults: LogFields
  #last = 0

  /**
   * `group` is the default for events that have no `group` field. It is undefined on a config server, which serves all
   * groups.
   */
  constructor(group?: string) {
    this.#defaults = group === undefined ? {} : { group }
  }

  /**
   * Returns the retained events after sequence number `number`, oldest first. `run` is the id of the process that
   * issued that number.
   */
  after(number: number, run = this.run): readonly HappenedEvent[] {
    // Return all events if the number comes from an earlier process. A number above the last one issued must come from
    // an earlier process too.
    if (run !== this.run || number > this.#last) return [...this.#events]
    return this.#events.slice(Math.max(0, this.#events.length - (this.#last - number)))
  }

  /** Calls `run` at every event. Returns a function that unsubscribes. */
  onEvent(run: () => void): () => void {
    this.#waiting.add(run)
    return () => this.#waiting.delete(run)
  }

  /** Wraps a logger, so that its events are kept here as well. */
  hearing(logger: Logger): Logger {
    return {
      ...logger,
      event: (name, fields = {}) => {
        logger.event(name, fields)
        this.#add(name, fields)
      },
      warn: (text, fields = {}) => {
        logger.warn(text, fields)
        this.#add('warning', { ...fields, text })
      },
      error: (text, fields = {}) => {
        logger.error(text, fields)
        this.#add('error', { ...fields, text })
      },
    }
  }

  #add(name: HappenedEvent['name'], fields: LogFields): void {
    this.#events.push({
      number: ++this.#last,
      atMs: wallMs(),
      name,
      fields: plainFields({ ...this.#defaults, ...fields }),
    })
    if (this.#events.length > NEWEST) this.#events.shift()
    for (const run of [...this.#waiting]) run()
  }
}
