// Directed scenarios about full and slow disks, which the group must detect and handle automatically.
import { CoppiceError, FREE_DISK_WATERMARK_BYTES } from '@coppice/protocol'
import { Db } from '@coppice/vkv/core'
import { RESERVE_BYTES } from '@coppice/vkv/internal'
import { check, FREE_BYTES } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { scripted } from '../kit/script.ts'

function codeOf(error: unknown): string {
  if (error instanceof CoppiceError) return error.code
  throw error
}

function ended(call: Promise<unknown>): Promise<string> {
  return call.then((answer) => (answer === 'NO_SPACE' ? answer : 'done'))
}

export const DISK_SCENARIOS: readonly Scenario[] = [
  // The primary's disk fills up, and there is no spare. A member with free space becomes the primary, and writes
  // continue.
  scripted('disk-of-the-primary-runs-full', async (s) => {
    const writer = s.client('writer')
    await writer.puts('x', 2)
    const [full] = s.members
    full!.freeDiskBytes = 0.8 * FREE_DISK_WATERMARK_BYTES
    const led = await s.until(() => s.running(2) && s.members[0] !== full, 3_000)
    check(led, 'disk', () => `${full!.id} leads with a full disk, and no write is taken`)
    await writer.puts('x', 2)
    // The full replica stays a member, because it has all data and no spare can replace it.
    check(s.members.includes(full!), 'disk', () => `${full!.id} is left out without need`)
    await s.sleep(500)
    check(s.c.oracle.registers.newest!.epoch === 2, 'disk', () => 'the lead went on and on')
  }),
  // All disks fill up, so no replica can help. Writes that need space are rejected at once with a specific error, other
  // writes are accepted, and the group recovers automatically.
  scripted('disks-of-all-run-full', async (s) => {
    const client = s.client('writer')
    const { kv } = new Db(client.clerk, { text: s.c.text })
    await Promise.all(['x', 'y', 'z'].map((key) => kv.put(key, 'old')))
    for (const member of s.members) member.freeDiskBytes = 1_000_000
    await s.sleep(1_000)
    const { epoch } = s.c.oracle.registers.newest!
    const began = s.c.kernel.now
    const refused = await Promise.all([1, 2, 3].map((n) => kv.put('x', `new ${n}`).catch(codeOf)))
    check(refused.join() === 'NO_SPACE,NO_SPACE,NO_SPACE', 'disk', () => `puts end with ${refused.join()}`)
    check(s.c.kernel.now - began < 500, 'disk', () => 'whoever is refused waits for it')
    // Send deletes and a put in one message. Only the deletes must be accepted.
    const mixed = await Promise.all([kv.delete('x'), kv.put('y', 'new').catch(codeOf), kv.delete('z')].map(ended))
    check(mixed.join() === 'done,NO_SPACE,done', 'disk', () => `deletes among puts end with ${mixed.join()}`)
    check((await kv.get('y')) === 'old', 'disk', () => 'what was refused was written all the same')
    check(s.c.oracle.registers.newest!.epoch === epoch, 'disk', () => 'members are exchanged, and none is better')
    for (const member of s.members) member.freeDiskBytes = FREE_BYTES
    await s.sleep(1_000)
    await client.puts('x', 2)
  }),
  // Stored replies and cache leases use up their reserves in a full group. Reads and plain deletes go on.
  scripted('reserves-of-a-full-group-run-out', async (s) => {
    const db = new Db(s.client('writer').clerk, { text: s.c.text })
    const { kv } = db
    await Promise.all([kv.put('large', 'x'.repeat(60_000)), kv.put('small', 'x')])
    const setDisks = async (freeBytes: number): Promise<void> => {
      for (const member of s.members) member.freeDiskBytes = freeBytes
      await s.sleep(1_500)
    }
    const take = (idempotencyKey: string): Promise<string> =>
      ended(kv.txn().get('large').delete('none').commit({ idempotencyKey }).catch(codeOf))
    await setDisks(1_000_000)
    const taken = await Promise.all(Array.from({ length: 50 }, (_, i) => take(`take ${i}`)))
    const done = taken.filter((each) => each === 'done').length
    check(done > 20 && done * 60_000 <= RESERVE_BYTES, 'disk', () => `${done} large replies are stored`)
    check((await take('take 0')) === 'done', 'disk', () => 'a repetition is refused')
    const cache = db.cached({ lease: '1m' })
    await Promise.all(Array.from({ length: 1_200 }, (_, i) => cache.get(`${i}`.padStart(1_000))))
    check(cache.size > 0 && cache.size * 2_000 <= RESERVE_BYTES, 'disk', () => `${cache.size} long keys are leased`)
    await cache.close()
    check((await kv.delete('small')).existed, 'disk', () => 'a plain delete has no effect')
    await setDisks(FREE_BYTES)
    await setDisks(1_000_000)
    check((await take('later')) === 'done', 'disk', () => 'the reserve is not renewed after the group has had space')
  }),
  // A member's disk fills up, and there is no spare. The group removes the member before the full disk makes that
  // member exit, and adds the member again when it has free space.
  scripted('disk-of-a-backup-runs-full', async (s) => {
    const writer = s.client('writer')
    const full = s.members[2]!
    full.freeDiskBytes = 1_000_000
    const without = await s.until(() => s.running(2) && !s.members.includes(full), 3_000)
    check(without, 'disk', () => `all writes rest on the full disk of ${full.id}`)
    await writer.puts('x', 2)
    full.freeDiskBytes = FREE_BYTES
    const back = await s.until(() => s.running(3) && s.members.includes(full), 3_000)
    check(back, 'disk', () => `${full.id} has room again, and is not taken back`)
  }),
  // One member's disk is slow, and every write waits for it. A spare must replace that member, and then the group must
  // make no further change.
  scripted(
    'disk-of-a-member-is-slow',
    async (s) => {
      const slow = s.members[1]!
      slow.disk.slowness = 250
      const replaced = await s.until(() => s.running(2) && !s.members.includes(slow), 15_000)
      check(replaced, 'disk', () => `all writes wait for the disk of ${slow.id}`)
      await s.client('writer').puts('x', 2)
      await s.sleep(12_000)
      check(s.c.oracle.registers.newest!.epoch === 2, 'disk', () => 'members are exchanged again and again')
    },
    { spares: 1, healMs: 30_000 },
  ),
  // A member has little free space, and a spare has plenty. The spare replaces the member before any write is rejected.
  scripted(
    'disk-runs-full-beside-a-spare',
    async (s) => {
      const full = s.members[2]!
      full.freeDiskBytes = 0.8 * FREE_DISK_WATERMARK_BYTES
      const replaced = await s.until(() => s.running(2) && !s.members.includes(full), 3_000)
      check(replaced && s.members.length === 3, 'disk', () => `no spare takes the place of ${full.id}`)
      await s.client('writer').puts('x', 2)
    },
    { spares: 1 },
  ),
  // A replica with a slow disk is waiting for that disk before it reloads its core. During that wait, the group is due
  // to become quiescent.
  scripted(
    'slow-disk-cuts-the-tail-of-an-old-primary',
    async (s) => {
      const old = s.members[0]!
      const writer = s.client('writer')
      await writer.puts('x', 1)
      s.cut(old.id, s.c.names)
      await writer.puts('x', 2)
      s.onMessage((_from, to, { kind }) => {
        if (to === old.id && kind === 'fetchRefused') old.disk.slowness = 500
      })
      s.join(old.id, s.c.names)
      await s.until(() => old.disk.slowness > 1)
      await s.sleep(300)
      old.disk.slowness = 1
      await s.until(() => s.running(3))
      await writer.puts('x', 1)
    },
    { rests: true, healMs: 12_000 },
  ),
]
