// Directed scenarios about a rolling upgrade of a group's programs.
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'

const PLAN = { programs: 'oldAtFirst', healMs: 40_000 } as const

export const VERSION_SCENARIOS: readonly Scenario[] = [
  scripted('rolling-upgrade', rollingUpgrade, PLAN),
  scripted('old-spare-joins-during-a-switch', joinDuringSwitch, { ...PLAN, spares: 1 }),
  scripted('rolling-upgrade-with-value-files', rollingUpgrade, { ...PLAN, valueFiles: true }),
  scripted('switch-before-the-first-write', switchFirst, PLAN),
]

/**
 * Every server is restarted with a newer program while a client writes. The version switches once, after the last
 * restart. Then one member replays the log from before the switch.
 */
async function rollingUpgrade(s: Script): Promise<void> {
  const client = s.client('writer')
  const { ledger } = s.c.oracle
  await client.puts('x', 3)
  // Members of the previous release first switch to the newest version that they have.
  const before = 1
  check(await s.until(() => ledger.switches === before, 5_000), 'I10', () => 'the old members keep their first version')
  for (const host of s.c.configs) await restart(s, host)
  const members = [...s.members]
  for (const host of members) {
    // Wait for longer than the interval at which the primary asks its members for their versions.
    await s.sleep(1_500)
    await client.puts('x', 3)
    check(ledger.switches === before, 'D1', () => 'the version changed before all members had it')
    await restart(s, host)
  }
  check(await s.until(() => ledger.switches > before, 5_000), 'I10', () => 'the version never changes')
  await client.puts('x', 3)
  await restart(s, s.members[1]!)
  await client.puts('x', 3)
  check(ledger.switches === before + 1, 'D1', () => 'the version changed more than once')
}

/** The members switch to today's version while a spare of the previous release asks for their log. */
async function joinDuringSwitch(s: Script): Promise<void> {
  const { ledger } = s.c.oracle
  const client = s.client('writer')
  const spare = s.c.replicas.find((replica) => !s.members.includes(replica))!
  await s.until(() => ledger.switches === 1)
  const allowSwitch = s.loseKinds('askVersions')
  const allowCopy = s.lose((from, _to, { kind }) => from === spare.id && kind === 'fetchLog')
  const others = s.c.configs.map(({ id }) => id)
  s.cut(spare.id, others)
  await s.sleep(3_000)
  for (const host of s.members) await restart(s, host)
  s.join(spare.id, others)
  await s.sleep(3_000)
  let requests = 0
  s.onMessage((from, _to, { kind }) => {
    if (from === spare.id && kind === 'fetchLog') requests++
  })
  s.c.requestReconfiguration([...s.members, spare])
  // After the switch, the config leader would not ask the spare to copy at all.
  check(await s.until(() => requests > 0, 3_000), 'I10', () => 'the spare does not ask before the switch')
  allowSwitch()
  await s.until(() => ledger.switches === 2)
  await client.puts('x', 3)
  allowCopy()
  const before = requests
  check(await s.until(() => requests > before, 3_000), 'I10', () => 'the spare does not ask after the switch')
  await s.sleep(1_000)
  check(spare.alive && !s.members.includes(spare), 'D1', () => 'the old spare has stopped or joined')
}

/** All members are upgraded, and a client writes while the new primary waits for their versions. */
async function switchFirst(s: Script): Promise<void> {
  const { ledger } = s.c.oracle
  const client = s.client('writer')
  await client.puts('x', 1)
  const allowSwitch = s.loseKinds('askVersions')
  for (const host of s.members) await restart(s, host)
  const write = client.puts('x', 1).then(() => ledger.switches)
  await s.sleep(1_000)
  allowSwitch()
  check((await write) === 2, 'D1', () => 'a write was applied before the switch')
}

/** Restarts a server, which upgrades it, and waits until the group is whole again. */
export async function restart(s: Script, host: { crash(): void; start(): void }): Promise<void> {
  host.crash()
  await s.sleep(50)
  host.start()
  const back = await s.until(() => s.members.length === 3 && s.running(1) && s.c.leader !== undefined, 8_000)
  check(back, 'I10', () => 'a restarted server never comes back')
}
