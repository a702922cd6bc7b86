// One reconfiguration under load, observed message by message. The group must recover automatically before the faults
// end. The group counts as recovered when all members are present, no change is in progress, and writes are
// acknowledged.
import { NEW_GROUP_PARAMS } from '@coppice/protocol'
import type { NodeId } from '@coppice/protocol'
import { type Cluster, check, type Nemesis, type Plan } from '@coppice/sim/internal/kit'
import { scenario } from '../kit/scenario.ts'
import type { Scenario } from '../kit/scenario.ts'
import { Arrows } from './arrows.ts'
import type { Cast, Kind } from './kinds.ts'
import { watchWire } from './wire.ts'
import type { Delivery, Passing } from './wire.ts'
import { WriteGap } from './write-gap.ts'

/** The time at which the change begins. The first epoch is running by then. */
const BEGIN_MS = 1_500
/** The time at which all faults are healed at the latest. In most runs the group recovers much earlier. */
const HEAL_MS = 16_000
/** The group counts as recovered once it has been healthy, with all members present, for this many ms. */
const CALM_MS = 250

/** A reconfiguration as its scenario sees it. */
export interface Change {
  readonly c: Cluster
  readonly n: Nemesis
  readonly kind: Kind
  readonly cast: Cast
  readonly arrows: Arrows
  /**
   * Reports that the scenario has injected its fault. From then on, the scenario only waits for the group to recover.
   */
  happened(): void
}

/** One change under load, disturbed in one way. */
export interface WatchedChange extends Scenario {
  readonly kind: Kind['name']
  /** The longest time without an acknowledged write in the most recent run, in ms. */
  gapMs(): number
}

export function watchedChange(
  name: string,
  kind: Kind,
  watch: (change: Change) => (passing: Passing) => Delivery,
  plan: Partial<Plan> = {},
): WatchedChange {
  let gap: WriteGap | undefined
  const begin = (c: Cluster, n: Nemesis): void => {
    const newest = c.oracle.registers.newest
    check(newest?.epoch === 1, 'scenario', () => `${name}: the first epoch does not run`)
    const prev = newest!.members
    const cast: Cast = { prev, next: kind.next(c, prev) }
    let happened = false
    const change: Change = {
      c,
      n,
      kind,
      cast,
      arrows: new Arrows(newest!),
      happened: () => {
        if (!happened) whenCalm(c, () => c.healNow())
        happened = true
      },
    }
    const look = watch(change)
    watchWire(c, (passing) => (c.healed ? undefined : look(passing)))
    c.kernel.at(HEAL_MS - 1, () => {
      check(happened, 'scenario', () => `${name}: this never happened`)
      check(c.healed, 'I10', () => `${name}: the group does not go on by itself`)
    })
    gap!.start()
    kind.begin(c, cast)
  }
  const play: Scenario['play'] = (c, n) => {
    gap = new WriteGap(c)
    c.kernel.at(BEGIN_MS, () => begin(c, n))
  }
  const script = scenario(name, play, {
    spares: kind.spares,
    healMs: HEAL_MS,
    thinkMs: 15,
    silences: 0,
    clients: 4,
    keys: 3,
    // Disable host suspensions. A run with undetected suspensions does not use leases, so the step in which members
    // relinquish their leases would never occur.
    sleeps: 'none',
    params: NEW_GROUP_PARAMS,
    ...plan,
  })
  return { ...script, kind: kind.name, gapMs: () => gap?.longestMs ?? 0 }
}

/** Calls `act` once the group has recovered and stayed healthy for a while. */
function whenCalm(c: Cluster, act: () => void): void {
  let since = c.kernel.now
  const look = (): void => {
    if (c.healed) return
    if (!isCalm(c)) since = c.kernel.now
    if (c.kernel.now - since >= CALM_MS) return act()
    c.kernel.after(5, look)
  }
  look()
}

function isCalm(c: Cluster): boolean {
  const { leader } = c
  const { epoch, members } = c.oracle.registers.newest!
  if (leader === undefined || leader.view?.attempt !== undefined || members.length < c.plan.wanted) return false
  const serves = (id: NodeId): boolean => {
    const view = c.replicas.find((r) => r.id === id)?.view
    const isReachable = !c.network.isBlocked(id, leader.id)
    return isReachable && view?.activated === true && view.meta.epoch === epoch && !view.draining
  }
  return c.primary !== undefined && members.every(serves)
}
