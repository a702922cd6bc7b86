// Pending work as log formats before 7 handled it, by scanning the state. Their entries must replay with these results.
import type { Millis } from '@coppice/protocol'
import type { Data } from '../data/data.ts'
import type { AnyCommand } from '../definition.ts'
import type { Take, Taken } from '../work/leases.ts'
import type { Outbox, Root } from '../root.ts'

/** A new key pays for the removal of this many expired ones, so that the table shrinks after a burst. */
const REMOVED_PER_KEY = 8
/**
 * To find the oldest key, V8 skips all entries that were deleted since it last rebuilt the Map. A table of more than
 * SMALL_TABLE keys is therefore swept only whenever its size is a multiple of SWEEP_EVERY.
 */
const SMALL_TABLE = 1_024
const SWEEP_EVERY = 64

export const SCANNING_TAKE: AnyCommand = {
  schema: undefined,
  run: ({ waiting }: Outbox, { names, most, forMs, takesOver = false }: Take, { now }): Taken => {
    const effects: { id: string; name: string; payload: Data; tries: number }[] = []
    let next = Infinity
    for (const [id, effect] of waiting) {
      const { name, payload, tries, notBefore } = effect
      if (!names.includes(name)) continue
      if ((notBefore > now && !takesOver) || effects.length === most)
        next = Math.min(next, Math.max(notBefore - now, 0))
      else {
        waiting.set(id, { ...effect, notBefore: now + forMs })
        effects.push({ id, name, payload, tries })
      }
      if (effects.length === most && next === 0) break
    }
    return { effects, nextMs: next === Infinity ? undefined : next }
  },
}

/** Whether a new key would replace an expired one, instead of adding to the table. */
export function hasExpiredKey({ keys }: Root, now: Millis): boolean {
  return (keys?.values().next().value?.until ?? Infinity) <= now
}

/** Removes some expired keys before a new one is added. */
export function sweepKeys({ keys }: Root, now: Millis): void {
  if (keys === undefined) return
  const expired: string[] = []
  const interval = keys.size <= SMALL_TABLE ? 1 : SWEEP_EVERY
  if (keys.size % interval === 0)
    for (const [oldest, { until }] of keys)
      if (until > now || expired.push(oldest) === interval * REMOVED_PER_KEY) break
  for (const key of expired) keys.delete(key)
}
