// A directed scenario in which processes fill their quotas while members restart from snapshots.
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { scripted } from '../kit/script.ts'

export const QUOTA_SCENARIOS: readonly Scenario[] = [
  scripted(
    'quotas-are-filled',
    async (s) => {
      const untilRefusals = async (): Promise<void> => {
        const enough = s.w.quotas.refused + 10
        check(await s.until(() => s.w.quotas.refused >= enough, 6_000), 'I10', () => 'no quota refuses a put')
      }
      const [primary, backup] = s.members
      for (const member of [backup!, primary!]) {
        await untilRefusals()
        member.crash()
        await s.sleep(300)
        member.start()
        check(await s.until(() => s.members.length === 3, 4_000), 'I10', () => 'a member does not come back')
      }
      await untilRefusals()
    },
    { quotas: true, snapshotEveryBytes: 3_000, minLogBytesKept: 0, healMs: 20_000 },
  ),
]
