// A directed scenario about reading earlier states of the store, while members restart from their snapshots and compact
// their history.
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { scripted } from '../kit/script.ts'

export const PAST_SCENARIOS: readonly Scenario[] = [
  scripted(
    'past-is-read',
    async (s) => {
      const { past } = s.w
      const [primary, backup] = s.members as [(typeof s.members)[0], (typeof s.members)[0]]
      for (const member of [backup, primary]) {
        const enough = past.reads + 20
        check(await s.until(() => past.reads >= enough, 4_000), 'I10', () => 'nobody can read the past')
        member.crash()
        await s.sleep(300)
        member.start()
        check(await s.until(() => s.members.length === 3, 4_000), 'I10', () => 'a member does not come back')
      }
      check(await s.until(() => past.compacted > 0, 4_000), 'past', () => 'nothing is ever forgotten')
    },
    { past: true, changeLogBytes: 3_000, snapshotEveryBytes: 3_000, minLogBytesKept: 0, healMs: 16_000 },
  ),
]
