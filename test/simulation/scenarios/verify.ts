// A directed scenario about comparing states. Records arrive late and out of order, and clients write continuously
// while an operator compares.
import type { Scenario } from '../kit/scenario.ts'
import { scripted } from '../kit/script.ts'

export const VERIFY_SCENARIOS: readonly Scenario[] = [
  scripted(
    'verified-while-written',
    async (s) => {
      await s.until(() => s.w.verifiers.compared >= 8)
    },
    { clients: 6, thinkMs: 2, keys: 6, fifo: false, latencyMs: 2.5, diskMs: 2.5, verifier: true },
  ),
]
