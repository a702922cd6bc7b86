// Directed scenarios about transactions. Clients move amounts between the same few keys, based on what they read a
// while ago.
import type { Scenario } from '../kit/scenario.ts'
import { scripted } from '../kit/script.ts'

export const TXN_SCENARIOS: readonly Scenario[] = [
  // Many writers of few keys, and readers that add them up.
  scripted(
    'moves-between-keys',
    async (s) => {
      await s.until(() => s.w.txns.refusals >= 8 && s.w.txns.moves >= 20 && s.w.txns.reads >= 60)
    },
    { txns: true },
  ),
]
