// A directed scenario in which several processes increment numbers while members restart.
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { scripted } from '../kit/script.ts'

export const COUNT_SCENARIOS: readonly Scenario[] = [
  scripted(
    'numbers-are-added-to',
    async (s) => {
      const { counts } = s.w
      const [primary, backup] = s.members as [(typeof s.members)[0], (typeof s.members)[0]]
      for (const member of [backup, primary]) {
        const enough = counts.counted + 40
        check(await s.until(() => counts.counted >= enough, 6_000), 'I10', () => 'nobody can count')
        member.crash()
        await s.sleep(300)
        member.start()
        check(await s.until(() => s.members.length === 3, 4_000), 'I10', () => 'a member does not come back')
      }
      check(await s.until(() => counts.repeated > 0, 4_000), 'I10', () => 'no increment is ever repeated')
    },
    { counts: true, snapshotEveryBytes: 6_000, minLogBytesKept: 0, healMs: 16_000 },
  ),
]
