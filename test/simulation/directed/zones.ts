// Scenarios about zones: the load moves from one zone to another, and the primary follows it as far as it is allowed
// to.
import { NEW_GROUP_PARAMS } from '@coppice/protocol'
import { type Cluster, check, type Plan, QUICK_AFFINITY, ZONES } from '@coppice/sim/internal/kit'
import { START_MS, scenario } from '../kit/scenario.ts'
import type { Scenario } from '../kit/scenario.ts'

/**
 * The time for the primary to follow the load. It covers one affinity window, the minimum time between two handovers,
 * and the handover itself.
 */
const FOLLOW_MS = 4_000
/**
 * Plan settings that keep the clients' load steady. If the clients of the busy zone paused, the primary would move to
 * another zone.
 */
const STEADY = { silences: 0, bank: false, locks: false, cache: false, txns: false, watchers: false, endings: false }
const ZONED: Partial<Plan> = {
  ...STEADY,
  zoned: true,
  clients: 6,
  spares: 0,
  params: { ...NEW_GROUP_PARAMS, affinity: QUICK_AFFINITY },
  healMs: START_MS + 3 * FOLLOW_MS,
}

function zoneOfPrimary(c: Cluster): string | undefined {
  const { members, servers } = c.oracle.registers.newest!
  return servers.find(({ id }) => id === members[0])?.zone
}

function handOvers(c: Cluster): number {
  return c.events.get('attemptActivated:affinity') ?? 0
}

export const ZONE_SCENARIOS: readonly Scenario[] = [
  scenario(
    'primary-follows-the-writers',
    (c, _, w) => {
      // Move the load repeatedly, each time to a zone that does not have the primary.
      ZONES.forEach((_, i) =>
        c.kernel.at(START_MS + i * FOLLOW_MS, () => {
          if (i > 0) check(zoneOfPrimary(c) === w.busyZone, 'affinity', () => `load in ${w.busyZone}, not followed`)
          w.busyZone = ZONES.find((zone) => zone !== zoneOfPrimary(c))
        }),
      )
    },
    ZONED,
  ),
  scenario(
    'operator-keeps-the-primary-from-the-writers',
    (c, n, w) => {
      let earlier = 0
      c.kernel.at(START_MS, () => {
        earlier = handOvers(c)
        n.handOver()
      })
      c.kernel.at(START_MS + 500, () => (w.busyZone = ZONES.find((zone) => zone !== zoneOfPrimary(c))))
      const before = START_MS + QUICK_AFFINITY.operatorMs * (1 - NEW_GROUP_PARAMS.drift)
      c.kernel.at(before, () => check(handOvers(c) === earlier, 'affinity', () => 'an operator was overruled'))
      c.kernel.at(START_MS + 3 * FOLLOW_MS - 1, () =>
        check(
          handOvers(c) === earlier + 1,
          'affinity',
          () => `${handOvers(c) - earlier} hand-overs after the operator's word was old`,
        ),
      )
    },
    ZONED,
  ),
  scenario(
    'controller-dies-while-the-primary-follows',
    (c, n, w) => {
      c.onEvent = (_, name, fields) => {
        if (name !== 'attemptBegun' || fields['cause'] !== 'affinity') return
        c.kernel.after(c.random.between(0, 6), () => n.crash(c.leader))
      }
      c.kernel.at(START_MS, () => (w.busyZone = ZONES.find((zone) => zone !== zoneOfPrimary(c))))
      c.kernel.at(START_MS + FOLLOW_MS, () => n.moveLoad())
    },
    ZONED,
  ),
]
