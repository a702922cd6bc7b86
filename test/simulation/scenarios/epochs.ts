// Directed scenarios about the state with which an epoch starts (PROTOCOL 2.1, 2.3, 2.4, 5 D). They cover what an ENTER
// message may change, which replica may be the source of the state, and up to where two logs agree.
import { NEW_GROUP_PARAMS, type Message } from '@coppice/protocol'
import { ReplicaDisk, type ReplicaHost, ReplicaStore } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'

/**
 * Saves the disk and returns a function that restores it, like a host restored from an old image. The oracle then no
 * longer trusts that disk.
 */
function imageOf(s: Script, host: ReplicaHost): () => void {
  const { meta, records, snapshot } = host.store
  const image = new ReplicaStore(meta.id, meta.group, meta.storeId, () => undefined)
  image.meta = meta
  image.records = [...records]
  image.snapshot = snapshot
  // The journal's files stay as they are, because recovery uses only the part that the snapshot names.
  image.journal = host.store.journal
  image.highestEnd = host.store.end
  for (const [id, chunks] of host.store.chunksBySnapshot) image.chunksBySnapshot.set(id, [...chunks])
  return () => {
    host.store.destroyed = true
    host.store = image
    host.disk = new ReplicaDisk({
      kernel: s.c.kernel,
      random: s.c.random.fork(),
      latencyMs: s.c.plan.diskMs,
      store: image,
    })
  }
}

export const EPOCH_SCENARIOS: readonly Scenario[] = [
  // Both backups have acknowledged an operation, but have not learned that it is committed. Then they receive a
  // duplicate of the ENTER message that started their epoch.
  scripted('enter-comes-again', async (s) => {
    const client = s.client('writer')
    await client.puts('x', 2)
    const enters: { from: string; to: string; message: Message }[] = []
    s.onMessage((from, to, message) => {
      if (message.kind === 'enter' && message.epoch === 2) enters.push({ from, to, message })
    })
    const [first, second, third] = s.members
    s.loseKinds('commit')
    s.c.requestReconfiguration([second!, first!, third!])
    await s.until(() => s.running(2))
    await s.sleep(50)
    await client.puts('x', 1)
    const backups = s.members.slice(1)
    const leader = s.leader
    for (const backup of backups) {
      const again = enters.find((e) => e.to === backup.id && e.from === leader.id)!
      s.c.network.send(leader, again.to, again.message)
    }
    await s.sleep(20)
    s.crash(s.members[0]!, leader)
    await s.until(() => s.c.oracle.registers.epoch > 2)
  }),
  // The primary's log ends with an operation that no other replica has. The next epoch writes a different operation at
  // that index and nothing after it, so both logs have the same length.
  scripted('old-primary-returns-with-a-tail-of-its-own', async (s) => {
    const [primary] = s.members
    const client = s.client('writer')
    const other = s.client('other')
    await client.puts('x', 2)
    await other.puts('y', 2)
    await s.sleep(100)
    const before = primary!.store.end
    const found = s.lose((from, _to, message) => from === primary!.id && message.kind === 'append')
    void client.put('x', 100)
    await s.until(() => primary!.store.end > before)
    s.crash(primary!)
    found()
    await s.until(() => s.running(2))
    await other.puts('y', 1)
    primary!.start()
    await s.until(() => s.c.oracle.registers.epoch > 2 && s.running(3))
    await other.puts('y', 2)
  }),
  // One of the next members enters the new epoch, the others are not notified, and then the config leader dies. The
  // next config leader must use another epoch number.
  scripted('controller-dies-between-two-enters', async (s) => {
    const client = s.client('writer')
    await client.puts('x', 2)
    const [first, second, third] = s.members
    const found = s.lose((_from, to, message) => message.kind === 'enter' && message.epoch === 2 && to !== second!.id)
    s.c.requestReconfiguration([second!, first!, third!])
    await s.until(() => second!.store.meta.epoch === 2)
    s.crash(s.leader)
    found()
    await s.until(() => s.c.oracle.registers.epoch > 1)
    await client.puts('x', 2)
  }),
  // A member restarts from an old image of its disk, which is still in the previous epoch. The other members have just
  // restarted too, and reply to SEAL late.
  scripted(
    'member-comes-back-from-an-old-image',
    async (s) => {
      const [first, second, third] = s.members
      const [spare] = s.c.replicas.filter((r) => !s.members.includes(r))
      const client = s.client('writer')
      await client.puts('x', 3)
      await s.sleep(300)
      const restore = imageOf(s, second!)
      s.c.requestReconfiguration([first!, second!, spare!])
      await s.until(() => s.running(2))
      third!.retired = true
      s.crash(third!)
      await client.puts('x', 3)
      s.crash(first!, second!, spare!, s.leader)
      restore()
      // No stored commit index gives the old image away (M9).
      for (const host of [first!, spare!]) {
        host.store.commitIndex = 0
        host.forgetTime()
      }
      const found = s.lose((_from, to, message) => message.kind === 'seal' && to !== second!.id)
      for (const host of [first!, second!, spare!]) host.start()
      let sealing = false
      s.c.onEvent = (_node, name, fields) => (sealing ||= name === 'attemptStep' && fields['step'] === 'seal')
      await s.until(() => sealing)
      // Wait for longer than the config leader waits for seal replies from the members of the next epoch.
      await s.sleep(2.3 * NEW_GROUP_PARAMS.failMs)
      found()
      await s.until(() => s.c.oracle.registers.epoch > 2)
      await client.puts('x', 2)
    },
    // Allow an epoch with one member, so that the leader does not wait for the others.
    { params: { ...NEW_GROUP_PARAMS, minReplicas: 1 }, spares: 1, healMs: 12_000 },
  ),
]
