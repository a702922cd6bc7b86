// Scenarios in which a member can dial out, but cannot be dialed (PROTOCOL 2.8, S8). The script reports the failed dials,
// as the replicas' shells do.
import { DEFAULT_GROUP, DIAL_AGAIN_MS, type NodeId } from '@coppice/protocol'
import { check, type ReplicaHost } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'

async function failToDial(s: Script, witnesses: readonly ReplicaHost[], id: NodeId, rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    for (const witness of witnesses)
      s.c.network.send(witness, s.leader.id, { kind: 'dialFailures', group: DEFAULT_GROUP, ids: [id] })
    await s.sleep(DIAL_AGAIN_MS)
  }
}

export const REACHABILITY_SCENARIOS: readonly Scenario[] = [
  // One witness, or one failure of all, changes nothing. Then the primary hands over and stays a member. When its
  // successor dies, the third member leads.
  scripted(
    'peers-cannot-dial-the-primary',
    async (s) => {
      const client = s.client('writer')
      const [walled, second, third] = s.members as [ReplicaHost, ReplicaHost, ReplicaHost]
      const expectLeads = (leads: boolean, when: string): void =>
        check((s.members[0] === walled) === leads, 'I10', () => `${s.members[0]!.id} is the primary ${when}`)
      await client.puts('k', 3)
      await failToDial(s, [second], walled.id, 2)
      expectLeads(true, 'after the failures of one witness')
      await failToDial(s, [second, third], walled.id, 1)
      expectLeads(true, 'after a single failure of the second witness')
      await failToDial(s, [second, third], walled.id, 1)
      expectLeads(false, 'after repeated failures of both witnesses')
      check(s.members.includes(walled), 'I10', () => `${walled.id} is no member any more`)
      await client.puts('k', 3)
      const { epoch } = s.c.oracle.registers.newest!
      s.crash(s.members[0]!)
      await s.until(() => s.c.oracle.registers.newest!.epoch > epoch)
      expectLeads(false, 'after the failover')
      await client.puts('k', 3)
    },
    { healMs: 20_000 },
  ),
  scripted(
    'peers-cannot-dial-the-config-leader',
    async (s) => {
      const client = s.client('writer')
      await client.puts('k', 3)
      const { id } = s.leader
      await failToDial(s, s.members, id, 3)
      check(s.leader.id !== id, 'I10', () => `${id} is still the config leader`)
      await client.puts('k', 3)
    },
    { healMs: 20_000 },
  ),
]
