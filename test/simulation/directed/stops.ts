// Scenarios about the last snapshot of a member that stops (PROTOCOL 7).
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { scripted } from '../kit/script.ts'

/** In these scenarios, only the number of entries makes a snapshot due. A quarter of it justifies an early snapshot. */
export const EVERY_ENTRIES = 40
export const SNAPSHOT_PLAN = {
  snapshotEveryEntries: EVERY_ENTRIES,
  snapshotEveryBytes: 24_000,
  minLogBytesKept: 0,
  healMs: 14_000,
}
/** This number of puts is enough for a snapshot at a stop or when idle, but not for a regular one. */
export const SOME_PUTS = EVERY_ENTRIES / 2

export const STOP_SCENARIOS: readonly Scenario[] = [
  // The time for a stop ends at every stage of the last snapshot. The member returns with all that it had acknowledged.
  scripted(
    'stop-cuts-a-snapshot-off',
    async (s) => {
      const writer = s.client('writer')
      for (const withinMs of [0, 0.3, 0.6, 1, 2, 4]) {
        const member = s.members[0]!
        await writer.puts('x', SOME_PUTS)
        const end = member.view!.nextIndex
        member.stop(withinMs)
        await s.until(() => !member.alive)
        member.start()
        check(member.view!.nextIndex >= end, 'disk', () => `${member.id} lost entries when it stopped`)
        await writer.puts('x', 1)
      }
    },
    { ...SNAPSHOT_PLAN, wanted: 1 },
  ),
]
