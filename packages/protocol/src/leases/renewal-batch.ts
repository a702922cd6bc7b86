// Decides how long renewals wait for each other, so that they share one log record (PROTOCOL 6, rule K1). The primary
// batches the renewals of native clients, and each etcd gateway batches its keep-alives.
import type { Millis } from '../cluster/ids.ts'

/** A batch is due this long after the previous one at the latest, so renewals that are less frequent never wait. */
const INTERVAL_MS = 100
/** A renewal waits for at most this part of its period. With three renewals per TTL, that is 1 % of the TTL. */
const PERIOD_PART = 1 / 32
/** A shorter wait does not pay for its timer. */
const MIN_WAIT_MS = 5
/** Bounds the work of one batch, for which other requests may have to wait. */
const MAX_RENEWALS = 128
const REMEMBERED_MS = 120_000
const MAX_REMEMBERED = 1_024

interface Renewed {
  readonly at: Millis
  readonly ttlMs: Millis
}

/** The recent renewals of one connection or stream. A key stands for whatever is renewed. */
export class Renewer<Key> {
  /** When this caller's last renewal left a batch, or undefined while one is waiting. */
  releasedAt: Millis | undefined = -Infinity
  /** Oldest first. */
  readonly #renewed = new Map<Key, Renewed>()

  /** Records a renewal that arrived at `at`. Without `ttlMs`, the TTL is taken to be two periods. */
  remember(key: Key, at: Millis, ttlMs?: Millis): void {
    const renewed = this.#renewed
    ttlMs ??= 2 * (at - (renewed.get(key)?.at ?? -Infinity))
    if (!renewed.delete(key)) {
      for (const [oldest, last] of renewed) {
        if (at - last.at < REMEMBERED_MS) break
        renewed.delete(oldest)
      }
    }
    if (renewed.size < MAX_REMEMBERED) renewed.set(key, { at, ttlMs })
  }

  /** How long a renewal of `key` that arrives now may wait, which is at most `periodPart` of its period. */
  slackMs(key: Key, now: Millis, periodPart = PERIOD_PART): Millis {
    const last = this.#renewed.get(key)
    if (last === undefined) return 0
    const periodMs = now - last.at
    // A caller that awaits each renewal before it sends the next is never idle, and must not be slowed down.
    const idleMs = now - (this.releasedAt ?? -Infinity)
    return Math.min(idleMs, periodPart * Math.min(periodMs, last.ttlMs - periodMs))
  }
}

/** The renewals that wait for each other. */
export class RenewalBatch<Item extends { readonly renewer: Pick<Renewer<unknown>, 'releasedAt'> }> {
  /** When the owner must call `take`; Infinity while the batch is empty. */
  dueAt: Millis = Infinity
  #items: Item[] = []
  #takenAt: Millis = -Infinity
  readonly #intervalMs: Millis

  constructor(intervalMs = INTERVAL_MS) {
    this.#intervalMs = intervalMs
  }

  add(item: Item, slackMs: Millis, now: Millis): void {
    item.renewer.releasedAt = undefined
    const isFull = this.#items.push(item) >= MAX_RENEWALS
    const dueAt = Math.min(this.dueAt, this.#takenAt + this.#intervalMs, now + slackMs)
    this.dueAt = isFull || dueAt - now < MIN_WAIT_MS ? now : dueAt
  }

  /** Empties the batch, and returns its renewals in their order of arrival. */
  take(now: Millis): Item[] {
    const items = this.#items
    for (const { renewer } of items) renewer.releasedAt = now
    this.#items = []
    this.#takenAt = now
    this.dueAt = Infinity
    return items
  }
}
