// Scenarios in which a group cannot do without a rolled-back member, while some servers run the first release (M8).
import { type Copies, type ReplicaHost, runsFirstRelease, type Scenario, type Script } from '@coppice/sim/internal/kit'
import { DECIDED_MS, expect, withCopies, type Three } from './copies.js'
import { restart } from './versions.js'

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
      expect(spare.alive && runsFirstRelease(spare) && s.members.length === 2, 'the spare is too old to join')
      copies.startInstead(copy)
      await expectRebuilt(s, copy)
    },
    { ...PLAN, spares: 1 },
  ),

  withCopies(
    'rollback-under-an-old-config-leader',
    async (s, copies) => {
      // A group switches only under an upgraded leader, so the old ones may lead only afterwards.
      const upgraded = s.c.leader!
      const hear = s.lose((from, _to, { kind }) => kind === 'preVote' && from !== upgraded.id)
      await restart(s, upgraded)
      const copy = await upgradeAndShrink(s, copies)
      hear()
      upgraded.crash()
      expect(await s.until(() => s.c.leader !== undefined, DECIDED_MS), 'an old config server leads')
      upgraded.start()
      copies.startInstead(copy)
      await s.sleep(DECIDED_MS)
      copies.upgradeIfStopped()
      expect(!s.c.configs.some(runsFirstRelease), 'the group has stopped, so the config servers were upgraded')
      await expectRebuilt(s, copy)
    },
    PLAN,
  ),
]

/** Leaves two members that have switched to a newer state machine. Returns a copy of one from before the switch. */
async function upgradeAndShrink(s: Script, copies: Copies): Promise<ReplicaHost> {
  const [survivor, outdated, leaving] = s.members as Three<ReplicaHost>
  const copy = copies.take(outdated, { address: outdated.address })
  for (const host of [survivor, outdated]) await restart(s, host)
  s.crash(leaving)
  const hasSwitched = (): boolean => s.members.length === 2 && s.c.oracle.ledger.switches > 0
  expect(await s.until(hasSwitched, DECIDED_MS), 'the two upgraded members switch their state machine')
  await s.client('writer').puts('x', 3)
  return copy
}

async function expectRebuilt(s: Script, copy: ReplicaHost): Promise<void> {
  expect((await s.client('later').put('y', DECIDED_MS)) === 'ok', 'the group continues')
  expect(typeof (await s.reader(copy).read('x', 1_000)) === 'string', 'the member has the lost writes again')
}
