// One server, as another one that shows the cluster sees it: what it said last, and whether it still
// answers.
import type { GroupName, NodeId } from '@coppice/protocol'
import { askHttp, monotonicMs, pathOfGroup, type Connect } from '@coppice/runtime'
import type { ToldEvent } from '../routes/events.js'
import type { Glimpse, Heard } from './glimpse.js'

/** Whoever has not answered after this does not answer. */
const SILENT_MS = 1_500
const PATIENCE_MS = 5_000

/** What is known of where a server is. */
export interface Place {
  /** '': it has never said it. */
  readonly id: NodeId | ''
  readonly kind: 'config' | 'replica'
  readonly address: string
  readonly zone?: string | undefined
}

export class KnownServer {
  place: Place
  last: Glimpse | undefined
  /** Why it does not answer; undefined: it does, or was not asked for long enough. */
  silence: string | undefined
  readonly #ask: (heard: Heard | undefined) => Promise<Glimpse>
  readonly #onEvents: (of: KnownServer, events: readonly ToldEvent[]) => void
  #askedAtMs: number | undefined
  #heard: Heard | undefined

  constructor(
    place: Place,
    ask: (heard: Heard | undefined) => Promise<Glimpse>,
    onEvents: (of: KnownServer, events: readonly ToldEvent[]) => void,
  ) {
    this.place = place
    this.#ask = ask
    this.#onEvents = onEvents
  }

  /** Asks it, unless it still owes an answer. */
  async look(): Promise<void> {
    if (this.#askedAtMs !== undefined) {
      if (monotonicMs() - this.#askedAtMs > SILENT_MS) this.silence = 'does not answer'
      return
    }
    this.#askedAtMs = monotonicMs()
    try {
      const glimpse = await this.#ask(this.#heard)
      this.last = glimpse
      this.silence = undefined
      const { run, events } = glimpse
      const before = this.#heard?.run === run ? this.#heard.number : 0
      this.#heard = { run, number: events.at(-1)?.number ?? before }
      if (events.length > 0) this.#onEvents(this, events)
    } catch (error) {
      this.silence = wordsOf(error as Error)
    }
    this.#askedAtMs = undefined
  }
}

/** Asks over its port, as a server. */
export function askGlimpse(address: string, group: GroupName, connect: Connect) {
  return async (heard: Heard | undefined): Promise<Glimpse> => {
    const path = pathOfGroup(
      heard === undefined ? '/glimpse' : `/glimpse?run=${heard.run}&after=${heard.number}`,
      group,
    )
    const { status, body } = await askHttp(address, path, connect, { withinMs: PATIENCE_MS })
    if (status === 200) return JSON.parse(body) as Glimpse
    // Released servers have no such page.
    throw new Error(status === 426 ? 'is running, but its version is too old for the dashboard' : body.trim())
  }
}

function wordsOf({ name, message, code }: NodeJS.ErrnoException): string {
  if (code === 'ECONNREFUSED') return 'is not running: nothing listens at its address'
  if (name === 'TimeoutError' || name === 'AbortError') return 'does not answer'
  return message
}
