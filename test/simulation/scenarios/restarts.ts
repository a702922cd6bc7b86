// Directed scenarios about the snapshots that keep a restart short (PROTOCOL 7).
import { check, type ReplicaHost } from '@coppice/sim/internal/kit'
import { EVERY_ENTRIES, SNAPSHOT_PLAN, SOME_PUTS } from '../directed/stops.ts'
import type { Scenario } from '../kit/scenario.ts'
import { scripted } from '../kit/script.ts'

function snapshotIndexOf({ store }: ReplicaHost): number {
  return store.snapshot?.index ?? 0
}

export const RESTART_SCENARIOS: readonly Scenario[] = [
  // An idle group takes a snapshot and stays quiescent. It takes no other after a single write.
  scripted(
    'idle-group-takes-one-snapshot',
    async (s) => {
      const writer = s.client('writer')
      const isQuiescent = (): boolean => s.members.every(({ view }) => view?.resting === true)
      await writer.puts('x', SOME_PUTS)
      const end = s.members[0]!.view!.nextIndex
      await s.until(isQuiescent)
      const isTaken = (): boolean => s.members.every((member) => snapshotIndexOf(member) === end)
      await s.until(() => isTaken() || !isQuiescent(), 200)
      check(isTaken() && isQuiescent(), 'I10', () => 'an idle group takes no snapshot, or wakes up for it')
      await writer.puts('x', 1)
      await s.until(isQuiescent)
      await s.sleep(200)
      check(isTaken(), 'I10', () => 'an idle group rewrites its state after one write')
    },
    { ...SNAPSHOT_PLAN, idles: true },
  ),
  // A backup and then the primary leave while a client writes. Each has a snapshot of what it held when it was asked to.
  scripted(
    'members-take-a-snapshot-before-they-stop',
    async (s) => {
      const writer = s.client('writer')
      await writer.puts('x', SOME_PUTS / 2 + 2)
      for (const member of [s.members[2]!, s.members[0]!]) {
        const writes = Promise.all(['x', 'y'].map((key) => writer.puts(key, 3)))
        await s.until(() => member.view!.nextIndex > member.view!.commitIndex)
        const end = member.view!.nextIndex
        member.leave(5_000)
        check(await s.until(() => !member.alive, 500), 'I10', () => `${member.id} does not exit`)
        check(snapshotIndexOf(member) >= end, 'I10', () => `${member.id} stopped without a snapshot`)
        await writes
        member.start()
        await s.until(() => s.members.includes(member) && s.running(1))
      }
    },
    SNAPSHOT_PLAN,
  ),
  // A primary is cut off, and stops with an entry that is never committed. It must neither wait for that entry nor keep it
  // in a snapshot.
  scripted(
    'primary-stops-with-an-uncommitted-entry',
    async (s) => {
      const primary = s.members[0]!
      const writer = s.client('writer')
      await writer.puts('x', SOME_PUTS)
      const { commitIndex } = primary.view!
      s.cut(primary.id, s.c.names)
      const write = writer.put('x')
      await s.until(() => primary.view!.nextIndex > commitIndex)
      primary.stop(6_000)
      const hasExited = await s.until(() => !primary.alive, s.c.plan.params.failMs + 100)
      check(hasExited, 'I10', () => 'a stop waits for an entry that is never committed')
      check(snapshotIndexOf(primary) <= commitIndex, 'disk', () => 'a snapshot contains an uncommitted entry')
      await write
    },
    SNAPSHOT_PLAN,
  ),
  // Many small entries make a snapshot due long before their bytes would.
  scripted(
    'small-entries-bound-the-replay',
    async (s) => {
      const writer = s.client('writer')
      for (let i = 0; i < 8; i++) {
        await writer.puts('x', SOME_PUTS)
        const replayed = Math.max(...s.members.map((member) => member.view!.nextIndex - snapshotIndexOf(member)))
        check(replayed <= 2 * EVERY_ENTRIES, 'I10', () => `a restart would replay ${replayed} entries`)
      }
    },
    SNAPSHOT_PLAN,
  ),
]
