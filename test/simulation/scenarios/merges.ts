// A directed scenario in which copies of one value are edited independently and merged, while a member restarts from
// its snapshot.
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { scripted } from '../kit/script.ts'

export const MERGE_SCENARIOS: readonly Scenario[] = [
  scripted(
    'copies-merge',
    async (s) => {
      const { merges } = s.w
      check(await s.until(() => merges.merges >= 40, 6_000), 'I10', () => 'copies cannot merge')
      // Crash a backup and then the primary. Clients that were waiting for the primary's reply must send their requests
      // again.
      const [primary, backup] = s.members as [(typeof s.members)[0], (typeof s.members)[0]]
      for (const member of [backup, primary]) {
        member.crash()
        await s.sleep(300)
        member.start()
        const enough = merges.merges + 30
        check(
          await s.until(() => merges.merges >= enough && s.members.length === 3, 4_000),
          'I10',
          () => 'copies merge no more',
        )
      }
    },
    { merges: true, snapshotEveryBytes: 6_000, minLogBytesKept: 0, healMs: 14_000 },
  ),
]
