// Tests the failure tolerance that the product states, by failing that many hosts.
import { failureTolerance } from '@coppice/protocol/internal/helpers'
import { check } from '@coppice/sim/internal/kit'
import type { Fleet } from './fleet.ts'
import type { Judge } from './judge.ts'
import type { SupervisedHost } from './supervised-host.ts'

/** The time in which the config leader has noticed every earlier failure, in ms. */
const NOTICE_MS = 5_000
const NOTICE_CLOSED_MS = 20_000
/** The time in which a group must accept a write after the failures, in ms. */
const BOUND_MS = 20_000

/**
 * Asks how many hosts may fail, crashes the set of that many with the number `trial`, and writes. Returns the number of
 * such sets.
 */
export async function loseHosts(
  fleet: Fleet,
  judge: Judge,
  trial: number,
  crash: (host: SupervisedHost) => void,
): Promise<number> {
  await fleet.sleep(fleet.hosts.some(({ isClosed }) => isClosed) ? NOTICE_CLOSED_MS : NOTICE_MS)
  const liveness = fleet.hosts.map(({ config }) => config.liveness).find((each) => each !== undefined)
  const stated = fleet.groups.map((group) => (liveness && failureTolerance(liveness, group)?.hosts) ?? 0)
  const promised = (fleet.voters.length - 1) / 2
  check(!judge.isHealthy || stated.every((count) => count === promised), 'understated', () => {
    return `all hosts are well, but the groups are said to survive ${stated.join(', ')} failures, not ${promised}`
  })
  const count = Math.max(...stated)
  if (count === 0) return 0
  const sets = subsets(fleet.running, count)
  for (const host of sets[trial]!) crash(host)
  const promisedTo = judge.groups.filter((_, i) => stated[i] === count)
  const served = await fleet.complete(Promise.all(promisedTo.map((writes) => writes.probe(BOUND_MS, true))))
  check(served.every(Boolean), 'overstated', () => {
    const lost = sets[trial]!.map(({ number }) => number).join(', ')
    return `${count} hosts may fail, but ${promisedTo[served.indexOf(false)]!.group} accepts no write without ${lost}`
  })
  return sets.length
}

function subsets<T>(items: readonly T[], size: number): T[][] {
  if (size === 0) return [[]]
  return items.flatMap((item, i) => subsets(items.slice(i + 1), size - 1).map((rest) => [item, ...rest]))
}
