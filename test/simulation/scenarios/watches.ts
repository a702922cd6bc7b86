// Directed scenarios about watches: which changes are sent, what a checkpoint carries, and how a watcher resumes at
// another member.
import { CompactedError } from '@coppice/protocol'
import { Db } from '@coppice/vkv/core'
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, type Scripted, scripted } from '../kit/script.ts'

/** Writes `count` bursts of several keys. */
async function bursts(s: Script, client: Scripted, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    await Promise.all([client.put('x', 3_000), client.put('y', 3_000), client.put('z', 3_000)])
    await s.sleep(3)
  }
}

/** Resets every connection of every replica. */
function resetAll(s: Script): void {
  for (const replica of s.c.replicas) for (const link of [...replica.connections.values()]) link.break('reset')
}

/**
 * Starts watchers of all keys, and waits until all are ready. There are several, because each chooses its replica at
 * random.
 */
async function watchers(s: Script, count: number): Promise<void> {
  const begun = Array.from({ length: count }, () => s.w.watches.watch('', false))
  check(await s.until(() => begun.every((w) => w.next > 0), 2_000), 'I10', () => 'a watcher is never told anything')
}

export const WATCH_SCENARIOS: readonly Scenario[] = [
  // A process repeatedly starts a watch and writes in the same turn. Each watch may be served by a different member.
  scripted('written-in-the-turn-of-the-watch', async (s) => {
    const { host } = s.client('now')
    for (let i = 0; i < 6; i++) {
      const [own, other] = [s.w.now.open(host), s.w.now.open(host)]
      for (let j = 0; j < 3; j++) await s.w.now.round(own, other)
      await Promise.all([own.close(), other.close()])
    }
  }),
  // The primary executes a client's writes, but none of the primary's messages reach that client, neither replies nor
  // watch events. If the client moved its watch to another member, that member would start the watch after those
  // writes.
  scripted('primary-is-heard-late', async (s) => {
    const { host } = s.client('now')
    const askers = Array.from({ length: 6 }, () => s.w.now.open(host))
    const other = s.w.now.open(s.client('other').host)
    for (const db of [...askers, other]) await db.kv.put('known', 'v')
    const [primary] = s.members
    s.c.network.block(primary!.id, host.id)
    const rounds = askers.map((own) => s.w.now.round(own, other))
    await s.sleep(1_600)
    s.c.network.unblock(primary!.id, host.id)
    await Promise.all(rounds)
    await Promise.all([...askers, other].map((db) => db.close()))
  }),
  // A member that can reach only clients has been removed from the group and does not know it yet. If that member
  // serves a watch that starts "now", the watch must not report earlier changes.
  scripted('asked-at-a-member-that-is-cut-off', async (s) => {
    const { host } = s.client('now')
    const askers = Array.from({ length: 6 }, () => s.w.now.open(host))
    const other = s.w.now.open(host)
    for (const db of [...askers, other]) await db.kv.put('known', 'v')
    const lonely = s.members[2]!
    s.cut(lonely.id, s.c.names)
    check(await s.until(() => s.running(2), 4_000), 'I10', () => 'nobody goes on without it')
    await Promise.all(askers.map((own) => s.w.now.round(own, other)))
    await Promise.all([...askers, other].map((db) => db.close()))
  }),
  // One backup's disk is slow, so the logs always hold uncommitted entries. Then the primary dies with such entries.
  scripted('watched-while-a-disk-is-slow', async (s) => {
    const [primary, backup] = s.members
    await watchers(s, 3)
    const client = s.client('writer')
    backup!.disk.slowness = 15
    const writes = Promise.all([bursts(s, client, 8), bursts(s, s.client('other'), 8)])
    await s.sleep(100)
    s.crash(primary!)
    await writes
  }),
  // A server that joined from a snapshot serves a watcher that resumes from a much earlier index.
  scripted(
    'new-member-serves-the-past',
    async (s) => {
      const client = s.client('writer')
      while (s.members.some((r) => r.view!.base === 1)) await client.puts('x', 20)
      const spare = s.c.replicas.find((r) => !s.members.includes(r))!
      s.c.requestReconfiguration([spare])
      check(await s.until(() => s.members[0] === spare && s.running(2), 4_000), 'I10', () => 'the spare never joins')
      s.w.watches.watch('', false, undefined, 1)
      await client.puts('x', 2)
    },
    { spares: 1, healMs: 9_000, snapshotEveryBytes: 1_500, minLogBytesKept: 0, changeLogBytes: 1_000_000 },
  ),
  // Under steady writes all connections are reset, again and again.
  scripted('watchers-lose-their-connections', async (s) => {
    await watchers(s, 4)
    const writes = bursts(s, s.client('writer'), 80)
    for (let i = 0; i < 6; i++) {
      await s.sleep(60)
      resetAll(s)
    }
    await writes
  }),
  // The members that serve the watches are removed in the next epoch. They keep running, but receive no more writes.
  scripted(
    'members-are-replaced-under-watchers',
    async (s) => {
      await watchers(s, 4)
      const client = s.client('writer')
      await client.puts('x', 3)
      const others = s.c.replicas.filter((r) => !s.members.includes(r))
      s.c.requestReconfiguration(others)
      check(await s.until(() => s.members.includes(others[0]!) && s.running(2), 4_000), 'I10', () => 'no change')
      await client.puts('x', 5)
    },
    { spares: 3, healMs: 9_000 },
  ),
  // An entry has more changes than one message holds, and the connection is lost between two of those messages.
  scripted(
    'entry-is-told-in-part',
    async (s) => {
      const slow = s.w.watches.watch('big', false, 300)
      await s.until(() => slow.next > 0, 2_000)
      const { clerk } = s.client('writer')
      const db = new Db(clerk, { text: s.c.text })
      const txn = db.kv.txn()
      for (let i = 0; i < 20; i++) txn.put(`big${i}`, 'x'.repeat(9_000))
      await txn.commit()
      check(await s.until(() => slow.received.length > 0, 2_000), 'I10', () => 'nothing is told')
      check(slow.received.at(-1)!.index === slow.next, 'I10', () => 'the entry was told in one go')
      // The watcher has consumed everything when it resumes, and the repeated changes exceed its window.
      for (const { id } of s.c.replicas) s.c.network.block(id, slow.host!.id)
      await s.sleep(300)
      resetAll(s)
      for (const { id } of s.c.replicas) s.c.network.unblock(id, slow.host!.id)
      check(await s.until(() => slow.received.length >= 20, 3_000), 'I10', () => 'the rest of the entry is never told')
      await db.close()
    },
    { changeLogBytes: 1_000_000 },
  ),
  // Watches begin at an entry while their member is still sending that entry to others.
  scripted(
    'watch-begins-within-a-large-entry',
    async (s) => {
      await watchers(s, 6)
      const db = new Db(s.client('writer').clerk, { text: s.c.text })
      await db.kv.put('known', 'v')
      await s.sleep(50)
      const from = s.members[0]!.view!.nextIndex + 1
      for (let i = 0; i < 3; i++) s.w.watches.watch('big', false, undefined, from)
      await s.sleep(50)
      const entries = Array.from({ length: 80 }, (_, i) => ({ key: `big${i}`, value: 'x'.repeat(9_000) }))
      await Promise.all([db.kv.put('known', 'w'), db.kv.putMany(entries)])
      await db.close()
    },
    { changeLogBytes: 4_000_000 },
  ),
  // A new client, which has seen no log index yet, starts a watch without `from`. The replicas still have every earlier
  // change, and must not send those changes.
  scripted(
    'new-client-watches-what-has-a-past',
    async (s) => {
      const { host } = s.client('now')
      const [own, other] = [s.w.now.open(host), s.w.now.open(host)]
      await s.w.now.round(own, other)
      await Promise.all([own.close(), other.close()])
    },
    { changeLogBytes: 1_000_000 },
  ),
  // Two clients start a watch without `from` after old changes have been compacted. One client last saw an index that
  // is now compacted, and the other has seen no index. Neither watch may fail with COMPACTED.
  scripted(
    'idle-client-watches-again',
    async (s) => {
      const { host } = s.client('now')
      const [idle, fresh, other] = [s.w.now.open(host), s.w.now.open(host), s.w.now.open(host)]
      await s.w.now.round(idle, other)
      for (let i = 0; i < 40; i++) await other.kv.put('filler', 'x'.repeat(4_000))
      for (const own of [idle, fresh]) {
        await s.w.now.round(own, other).catch((error: unknown) => {
          check(!(error instanceof CompactedError), 'watch', () => 'a watch without `from` ends in COMPACTED')
          throw error
        })
      }
      await Promise.all([idle, fresh, other].map((db) => db.close()))
    },
    { changeLogBytes: 10_000 },
  ),
]
