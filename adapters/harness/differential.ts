// Differential testing: the same seeded random calls go to an adapter and to its library's reference store, and every
// result must be equal. DIFFERENTIAL_SEEDS=100 runs more seeds.
import { randomUUID } from 'node:crypto'
import { inspect } from 'node:util'
import { expect } from 'vitest'

export const REDIS_URL = process.env['REFERENCE_REDIS_URL']
export const SEEDS = Array.from({ length: Number(process.env['DIFFERENTIAL_SEEDS'] ?? 2) }, (_, i) => i + 1)

export const HOUR_MS = 3_600_000
export const YEAR_MS = 365 * 24 * HOUR_MS
/** More entries than one transaction can hold. */
export const LARGE_BATCH = 17_000

const LONG = 'x'.repeat(1_500)
/** Keys that applications pass on from their own users. The long ones differ only at their ends. */
export const AWKWARD_KEYS = [
  'a',
  'b',
  'user:42',
  'with space/and%25*[?]',
  'ключ🔑',
  `Bearer ${LONG}1`,
  `Bearer ${LONG}2`,
  '鍵'.repeat(400),
  '🔑'.repeat(300),
  'y'.repeat(1_000),
  'y'.repeat(1_020),
  '__proto__',
]

/** A name that no other test, and no earlier run on the same cluster, has used. */
export const fresh = (): string => `t${randomUUID().slice(0, 8)}`

/** A seeded source of choices: a linear congruential generator, of which the high bits are used. */
export class Random {
  #state: number

  constructor(seed: number) {
    this.#state = Math.imul(seed, 0x9e3779b1)
  }

  below(limit: number): number {
    this.#state = (Math.imul(this.#state, 1_664_525) + 1_013_904_223) >>> 0
    return Math.floor((this.#state / 2 ** 32) * limit)
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]
  }

  /** Up to `max` items, with repetitions. */
  some<T>(items: readonly T[], max = 4): T[] {
    return Array.from({ length: this.below(max + 1) }, () => this.pick(items))
  }
}

/** Draws the arguments of a call, and makes the call on one of the two subjects. */
type Operation = readonly [draw: (random: Random) => unknown[], call: (subject, ...args) => unknown]

/** Makes random calls on both subjects. The reference must not fail, so that a failure is never taken for agreement. */
export async function expectSameResults(
  { ours, reference },
  operations: Readonly<Record<string, Operation>>,
  seed: number,
  calls = 200,
): Promise<void> {
  const random = new Random(seed)
  const history: string[] = []
  while (history.length < calls) {
    const [name, [draw, call]] = random.pick(Object.entries(operations))
    const args = draw(random)
    history.push(`${name} ${inspect(args, { maxStringLength: 24, breakLength: Infinity, compact: 9, depth: 5 })}`)
    const wanted = await call(reference, ...args)
    const got = await (async () => call(ours, ...args))().catch((error) => error)
    expect(got, `seed ${seed}, call ${history.length}:\n${history.slice(-12).join('\n')}\n`).toEqual(wanted)
  }
}

/** Rounds a remaining time to hours, so that two stores agree although they were asked at different moments. */
export const inHours = (ms: number): number => (ms < 0 ? ms : Math.round(ms / HOUR_MS))
