// Replies to applied entries that still lack values from a slow disk (PROTOCOL 7 V3). A reply that is too large to store
// is no part of the state, so later entries need not wait for it.
import { MAX_WAITING_READ_BYTES, type ConnectionId, type Index } from '@coppice/protocol'
import type { Gap } from '../../journal/values/packing.js'
import type { Services } from '../../services/services.js'
import type { Segment } from '../../state/clerk-session.js'

type Needs = Pick<Services, 'access' | 'recovered'>

export interface Recipient {
  readonly connection: ConnectionId
  /** An index that must be committed before the replies are sent, besides their own. */
  readonly proof: Index
}

export class ColdReplies {
  readonly #s: Needs
  readonly #recipients = new Map<Segment, Recipient>()
  #bytes = 0

  constructor(s: Needs) {
    this.#s = s
  }

  get any(): boolean {
    return this.#recipients.size > 0
  }

  get hasSpace(): boolean {
    return this.#bytes < MAX_WAITING_READ_BYTES
  }

  get connections(): ConnectionId[] {
    return [...this.#recipients.values()].map(({ connection }) => connection)
  }

  /** Fills the gaps of a run's replies and passes them to `send`, which gets the stored replies if a value is damaged. */
  add(
    connection: ConnectionId,
    segment: Segment,
    bytes: Uint8Array,
    gaps: readonly Gap[],
    send: (to: Recipient, bytes: Uint8Array) => void,
  ): void {
    const values = this.#s.recovered.changes.values!
    this.#recipients.set(segment, { connection, proof: 0 })
    this.#bytes += bytes.length
    values.fill(bytes, gaps, (damaged) => {
      const to = this.#recipients.get(segment)
      this.#recipients.delete(segment)
      this.#bytes -= bytes.length
      damaged.forEach(values.suspect)
      // A caller whose token has become invalid is denied when it retries.
      if (to !== undefined && this.#s.access.permitOf(to.connection).refusal === undefined)
        send(to, damaged.length === 0 ? bytes : segment.bytes)
    })
  }

  /** Lets a retry wait for the run's replies, because the stored ones lack the values. Returns whether it must wait. */
  redirect(segment: Segment, to: Recipient): boolean {
    if (!this.#recipients.has(segment)) return false
    this.#recipients.set(segment, to)
    return true
  }

  clear(): void {
    this.#recipients.clear()
  }
}
