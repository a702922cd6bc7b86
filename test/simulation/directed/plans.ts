// Scenarios about planned changes (PROTOCOL 2.2): handovers under load, crashes during a drain, and
// members that shut down.
import type { Cluster, ReplicaHost, Nemesis } from '@coppice/sim/internal/kit'
import { START_MS, scenario } from '../kit/scenario.ts'
import type { Scenario } from '../kit/scenario.ts'

const END_MS = 8_500

function every(c: Cluster, ms: number, act: () => void): void {
  for (let time = START_MS; time < END_MS; time += ms) c.kernel.at(time, act)
}

/** Makes repeated handovers, and calls `act` within a few messages of the moment at which a primary starts to drain. */
function whileDraining(
  name: string,
  act: (c: Cluster, n: Nemesis, primary: ReplicaHost | undefined, target: ReplicaHost | undefined) => void,
): Scenario {
  return scenario(name, (c, n) => {
    const of = (id: unknown): ReplicaHost | undefined => c.replicas.find((r) => r.id === id)
    c.onEvent = (node, event, fields) => {
      if (event !== 'draining' || node === fields['target'] || c.kernel.now < START_MS) return
      c.kernel.after(c.random.between(0, 3), () => act(c, n, of(node), of(fields['target'])))
    }
    every(c, 1_900, () => n.handOver())
  })
}

export const PLAN_SCENARIOS: readonly Scenario[] = [
  scenario('handed-over-again-and-again', (c, n) => every(c, 150, () => n.handOver())),
  scenario('two-operators-at-once', (c, n) => every(c, 500, () => n.inject('twoOperators')), { spares: 2 }),
  whileDraining('controller-dies-while-draining', (c, n) => n.crash(c.leader)),
  whileDraining('primary-dies-while-draining', (_c, n, primary) => n.crash(primary)),
  whileDraining('target-dies-while-draining', (_c, n, _primary, target) => n.crash(target)),
  whileDraining('controller-and-primary-die-while-draining', (c, n, primary) => {
    n.crash(c.leader)
    n.crash(primary)
  }),
  // All config servers crash during a drain, so the handover is never completed. The primary must resume admitting
  // writes automatically.
  whileDraining('config-service-is-gone-while-draining', (c, n) => {
    for (const host of c.configs) n.crash(host)
  }),
  scenario('members-go-down-in-order', (c, n) => every(c, 1_800, () => n.leave(c.primary)), { healMs: 10_000 }),
  scenario('all-go-down-in-order', (c, n) => {
    c.kernel.at(START_MS, () => {
      for (const host of c.replicas) n.leave(host)
    })
  }),
  // The servers exit after all faults have ended, and must still be restarted.
  scenario('all-go-down-while-everything-heals', (c, n) => {
    c.kernel.at(c.plan.healMs - 1, () => {
      for (const host of c.replicas) n.leave(host)
    })
  }),
]
