// Scenarios in which an operator removes lost replicas from the register (PROTOCOL 1 P7).
import type { AdminResult, NodeId } from '@coppice/protocol'
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'

/**
 * Repeats the request to unregister the replicas, as `coppice host remove` does, until the config service no longer
 * lists them.
 */
async function remove(s: Script, lost: readonly NodeId[]): Promise<void> {
  while (s.c.oracle.registers.newest!.servers.some(({ id }) => lost.includes(id))) {
    let result: AdminResult | undefined
    s.c.requestUnregistration(lost, (answer) => (result = answer))
    await s.until(() => result !== undefined, 2_000)
    await s.sleep(100)
  }
}

export const LOST_HOST_SCENARIOS: readonly Scenario[] = [
  // Two of three members are lost, possibly including the primary. After an operator has removed them, the group serves
  // again and has every acknowledged write. When the lost replicas unexpectedly return, they register as spares, and
  // the group grows back to three members.
  scripted(
    'lost-members-are-removed-and-return',
    async (s) => {
      const client = s.client('writer')
      await client.puts('k', 3)
      const lost = s.c.random.shuffle(s.members).slice(0, 2)
      s.crash(...lost)
      await remove(
        s,
        lost.map(({ id }) => id),
      )
      const { members, wanted } = s.c.oracle.registers.newest!
      check(
        members.length === 1 && wanted === 3,
        'I10',
        () => `the group has ${members.join()} and wants ${wanted} members`,
      )
      await client.puts('k', 3)
      for (const replica of lost) replica.start()
      await s.until(() => s.members.length === 3)
      await client.puts('k', 3)
    },
    { healMs: 15_000 },
  ),
]
