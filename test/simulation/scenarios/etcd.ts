// Directed scenarios for the etcd operations.
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { scripted } from '../kit/script.ts'

export const ETCD_SCENARIOS: readonly Scenario[] = [
  // The clients keep working while members crash and return from snapshots.
  scripted(
    'etcd-clients-through-failovers',
    async (s) => {
      const { etcd } = s.w
      const progress = async (): Promise<void> => {
        const enough = etcd.comparisons + 60
        check(await s.until(() => etcd.comparisons >= enough, 6_000), 'I10', () => 'the etcd clients make no progress')
      }
      for (const member of s.members.slice(0, 2).toReversed()) {
        await progress()
        member.crash()
        await s.sleep(300)
        member.start()
        check(await s.until(() => s.members.length === 3, 4_000), 'I10', () => 'a member does not come back')
      }
      await progress()
      check(etcd.contentions > 0, 'etcd', () => 'no two clients ever wanted the lock at the same time')
    },
    { etcd: true, snapshotEveryBytes: 3_000, minLogBytesKept: 0, healMs: 20_000 },
  ),
]
