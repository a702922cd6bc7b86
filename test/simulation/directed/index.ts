// Directed scenarios: named sequences of faults on an otherwise healthy cluster, with all invariants checked. Tests run
// them one by one.
import { CALL_SCENARIOS } from './calls.ts'
import { CHANGE_SCENARIOS } from './changes.ts'
import { LEASE_SCENARIOS } from './leases.ts'
import { OUT_OF_TOUCH_SCENARIOS } from './out-of-touch.ts'
import { MACHINE_SCENARIOS } from './machines.ts'
import { STOP_SCENARIOS } from './stops.ts'
import { STANDBYS_UNDER_FAULTS } from './standbys.ts'
import { PLAN_SCENARIOS } from './plans.ts'
import { ROLLING_SCENARIOS } from './rolling.ts'
import type { Scenario } from '../kit/scenario.ts'
import { ZONE_SCENARIOS } from './zones.ts'

export type { Scenario } from '../kit/scenario.ts'
/** Directed sequences of faults that must not violate any invariant. */
export const SCENARIOS: readonly Scenario[] = [
  ...MACHINE_SCENARIOS,
  ...CHANGE_SCENARIOS,
  ...PLAN_SCENARIOS,
  ...ROLLING_SCENARIOS,
  ...STOP_SCENARIOS,
  ...LEASE_SCENARIOS,
  ...OUT_OF_TOUCH_SCENARIOS,
  ...CALL_SCENARIOS,
  ...ZONE_SCENARIOS,
  STANDBYS_UNDER_FAULTS,
]
