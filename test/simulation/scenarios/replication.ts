// Directed scenarios about the log of one epoch: durability, acknowledgements, duplicates, and a single proposing
// incarnation (PROTOCOL 2.7, 5, 6).
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted, type Scripted } from '../kit/script.ts'

/** Writes continuously, several puts at a time, until it is stopped. */
function writeOn(s: Script, client: Scripted): () => void {
  let stopped = false
  const loop = async (): Promise<void> => {
    while (!stopped) {
      await Promise.all([client.put('x', 3_000), client.put('y', 3_000), client.put('z', 3_000)])
      await s.sleep(4)
    }
  }
  void loop()
  return () => (stopped = true)
}

/** Starts a put, of whose records the backups do not receive the last one until `found` is called. */
async function putWithoutLastRecord(s: Script, client: Scripted) {
  await client.puts('x', 2)
  const last = s.members[0]!.view!.nextIndex + s.c.plan.chainRecords! - 1
  const found = s.lose((_from, _to, message) => message.kind === 'append' && message.prevIndex >= last)
  const put = client.put('x')
  await s.until(() => s.members.every(({ view }) => view!.nextIndex >= last))
  await s.sleep(60)
  return { put, found }
}

export const REPLICATION_SCENARIOS: readonly Scenario[] = [
  // The last record of a chain is lost with the primary, so the put must not have been acknowledged.
  scripted(
    'failover-inside-a-chain',
    async (s) => {
      const [primary, backup] = s.members
      const { put, found } = await putWithoutLastRecord(s, s.client('writer'))
      s.crash(primary!)
      found()
      await s.until(() => s.running(2))
      await put
      await s.reader(backup!).read('x', 2_000)
    },
    { chainRecords: 3 },
  ),
  // Snapshots are due while the backups wait for the last record of a chain. Then a backup restarts from its disk.
  scripted(
    'snapshot-due-inside-a-chain',
    async (s) => {
      const client = s.client('writer')
      for (let round = 0; round < 3; round++) {
        const backup = s.members[1]!
        const { put, found } = await putWithoutLastRecord(s, client)
        const end = backup.view!.nextIndex
        const isInChain = (index = 0): boolean => index <= end && index > end + 1 - s.c.plan.chainRecords!
        found()
        await s.until(() => isInChain(backup.store.snapshot?.index), 100)
        s.crash(backup)
        backup.start()
        await put
        await s.sleep(500)
      }
    },
    { chainRecords: 3, snapshotEveryBytes: 1 },
  ),
  // One backup's disk is slow while many clients write and read at all members. Then the primary dies, and its backups
  // are sealed in the middle of that load.
  scripted('one-slow-disk-then-failover', async (s) => {
    const [primary, backup] = s.members
    const readers = s.members.map((r) => s.reader(r))
    const stop = writeOn(s, s.client('writer'))
    backup!.disk.slowness = 15
    const asks = s.c.kernel.now + 600
    while (s.c.kernel.now < asks) await Promise.all(readers.map((r) => r.read('x', 200)))
    s.crash(primary!)
    await s.until(() => s.running(2))
    await s.sleep(200)
    stop()
  }),
  // The primary is killed with kill -9 and restarted at once, under load. The restarted primary must not continue to
  // lead the same epoch.
  scripted('primary-restarts-at-once', async (s) => {
    const [primary] = s.members
    const stop = writeOn(s, s.client('writer'))
    await s.sleep(200)
    s.crash(primary!)
    primary!.start()
    await s.sleep(1_500)
    stop()
    await s.until(() => s.running(1))
  }),
  // An operation is admitted and cannot be committed yet; the clerk's connection breaks, and it
  // sends the operation again.
  scripted('sent-again-before-commit', async (s) => {
    const [primary] = s.members
    const client = s.client('writer')
    await client.puts('x', 2)
    const before = primary!.view!.nextIndex
    const found = s.loseKinds('append')
    const put = client.put('x')
    await s.until(() => primary!.view!.nextIndex > before)
    for (const link of [...primary!.connections.values()]) link.break('reset by the scenario')
    await s.sleep(120)
    found()
    await put
    await client.puts('x', 2)
  }),
  // A client abandons a put that is in the log but not committed. The same clerk's next put must not reuse that put's
  // request id.
  scripted('given-up-and-another', async (s) => {
    const [primary] = s.members
    const client = s.client('writer')
    await client.puts('x', 2)
    const before = primary!.view!.nextIndex
    const found = s.loseKinds('append')
    const first = client.put('x', 60)
    await s.until(() => primary!.view!.nextIndex > before)
    await first
    const second = client.put('x')
    await s.sleep(50)
    found()
    await second
    await client.calls.get('x', 5_000)
  }),
]
