// A scenario in which a group cannot do without a rolled-back member, while a spare runs the previous release (M8).
import { OLDEST_PROTOCOL } from '@coppice/protocol'
import type { Copies, ReplicaHost } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import type { Script } from '../kit/script.ts'
import { DECIDED_MS, expect, withCopies, type Three } from './copies.ts'
import { restart } from './versions.ts'

const PLAN = { programs: 'oldAtFirst', healMs: 60_000 } as const

export const OLD_ROLLBACK_SCENARIOS: readonly Scenario[] = [
  withCopies(
    'rollback-beside-a-spare-that-is-too-old',
    async (s, copies) => {
      const spare = s.c.replicas.find((host) => !s.members.includes(host))!
      // The spare must not replace a member that restarts.
      const hear = s.lose((from) => from === spare.id)
      for (const host of s.c.configs) await restart(s, host)
      await s.sleep(2 * s.c.plan.params.failMs)
      const copy = await upgradeAndShrink(s, copies)
      hear()
      await s.sleep(2 * s.c.plan.params.failMs)
      expect(spare.alive && spare.speaks === OLDEST_PROTOCOL && s.members.length === 2, 'the spare is too old to join')
      copies.startInstead(copy)
      await expectRebuilt(s, copy)
    },
    { ...PLAN, spares: 1 },
  ),
]

/** Leaves two members that have switched to a newer state machine. Returns a copy of one from before the switch. */
async function upgradeAndShrink(s: Script, copies: Copies): Promise<ReplicaHost> {
  const [survivor, outdated, leaving] = s.members as Three<ReplicaHost>
  const copy = copies.take(outdated, { address: outdated.address })
  for (const host of [survivor, outdated]) await restart(s, host)
  s.crash(leaving)
  const hasSwitched = (): boolean => s.members.length === 2 && s.c.oracle.ledger.switches > 1
  expect(await s.until(hasSwitched, DECIDED_MS), 'the two upgraded members switch their state machine')
  await s.client('writer').puts('x', 3)
  return copy
}

async function expectRebuilt(s: Script, copy: ReplicaHost): Promise<void> {
  expect((await s.client('later').put('y', DECIDED_MS)) === 'ok', 'the group continues')
  expect(typeof (await s.reader(copy).read('x', 1_000)) === 'string', 'the member has the lost writes again')
}
