// Directed scenarios about reads at any replica (PROTOCOL 4): leases, waiting for the commit, pings, and what an
// activation implies.
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { scripted } from '../kit/script.ts'

export const READ_SCENARIOS: readonly Scenario[] = [
  // A member is partitioned from all servers, but a client can still reach it. The other members continue to write in a
  // new epoch.
  scripted('reader-stays-with-a-lost-member', async (s) => {
    const lost = s.members[2]!
    const client = s.client('writer')
    await client.puts('x', 2)
    const reader = s.reader(lost)
    await reader.read('x', 500)
    s.cut(lost.id, s.c.names)
    await s.until(() => s.c.oracle.registers.epoch === 2)
    await client.puts('x', 2)
    for (let i = 0; i < 5; i++) await reader.read('x', 100)
  }),
  // Only the primary has the newest value, and it answers reads under its lease. Then the primary dies, and the value
  // is lost with it.
  scripted('newest-value-dies-with-its-primary', async (s) => {
    const [primary] = s.members
    const client = s.client('writer')
    const other = s.client('reader')
    await client.puts('x', 2)
    await other.calls.get('x', 1_000)
    const reader = s.reader(primary!)
    await reader.read('x', 500)
    const before = primary!.view!.nextIndex
    s.lose((from, _to, message) => from === primary!.id && message.kind === 'append')
    void client.put('x', 400)
    await s.until(() => primary!.view!.nextIndex > before)
    await reader.read('x', 100)
    s.crash(primary!)
    s.cut(primary!.id, s.c.names)
    await s.until(() => s.running(2))
    await other.calls.get('x', 3_000)
  }),
  // A backup has an operation that its primary has committed and acknowledged, but has not learned of the commit.
  scripted('backup-does-not-hear-of-the-commit', async (s) => {
    const backup = s.members[1]!
    const client = s.client('writer')
    await client.puts('x', 2)
    await s.sleep(100)
    const reader = s.reader(backup)
    await reader.read('x', 500)
    const stop = s.lose((_from, to, message) => to === backup.id && message.kind === 'commit')
    await client.puts('x', 1)
    const answer = reader.read('x', 400)
    await s.sleep(200)
    stop()
    await answer
  }),
  // Spares enter a new epoch, but the config leader dies before that epoch is activated. That epoch never runs, and the
  // old members continue in a later epoch.
  scripted(
    'epoch-that-never-ran',
    async (s) => {
      const spares = s.c.replicas.filter((r) => !s.members.includes(r))
      const old = s.members.map((r) => r.id)
      const client = s.client('writer')
      await client.puts('x', 3)
      await s.sleep(500)
      const found = s.loseKinds('enterReply')
      s.c.requestReconfiguration(spares)
      await s.until(() => spares.every((r) => r.store.meta.epoch === 2))
      s.crash(s.leader)
      found()
      for (const spare of spares) s.cut(spare.id, [...s.c.configs.map((h) => h.id), ...old])
      const reader = s.reader(spares[0]!)
      await reader.read('x', 400)
      await s.until(() => s.running(3))
      await client.puts('x', 1)
      await reader.read('x', 400)
    },
    { spares: 3 },
  ),
  // An idle group loses its primary before a backup learns that the last operation is committed. The next epoch has no
  // writes, so only the epoch's activation tells the backup of that commit.
  scripted('idle-after-a-failover', async (s) => {
    const [primary] = s.members
    const client = s.client('writer')
    await client.puts('x', 2)
    await s.sleep(100)
    s.loseKinds('commit')
    await client.puts('x', 1)
    s.crash(primary!)
    await s.until(() => s.c.oracle.registers.epoch === 2 && s.running(2))
    s.loseKinds('append')
    const backup = s.members[1]!
    const answer = await s.reader(backup).read('x', 200)
    check(answer !== undefined, 'C2', () => `${backup.id} does not answer a read of what its epoch began with`)
  }),
  // One read is waiting at a member for the next epoch, and then its client disconnects. The member must stop
  // scheduling wake-ups for that read.
  scripted('reader-leaves-between-two-epochs', async (s) => {
    const [, next, member] = s.members
    const reader = s.reader(member!)
    const hasEntered = (): boolean => member!.view!.meta.epoch === 2
    const mend = s.lose((_from, to) => to === member!.id && hasEntered())
    s.c.requestHandover(next!)
    await s.until(hasEntered)
    await reader.read('x', 20)
    reader.leave()
    await s.sleep(20)
    mend()
    await s.sleep(500)
  }),
]
