// Directed scenarios: named sequences of faults on an otherwise healthy cluster, with all invariants checked. Tests run
// them one by one.
import { CALL_SCENARIOS } from './calls.js'
import { CHANGE_SCENARIOS } from './changes.js'
import { LEASE_SCENARIOS } from './leases.js'
import { OUT_OF_TOUCH_SCENARIOS } from './out-of-touch.js'
import { MACHINE_SCENARIOS } from './machines.js'
import { STOP_SCENARIOS } from './stops.js'
import { STANDBYS_UNDER_FAULTS } from './standbys.js'
import { PLAN_SCENARIOS } from './plans.js'
import { ROLLING_SCENARIOS } from './rolling.js'
import type { Scenario } from '../kit/scenario.js'
import { ZONE_SCENARIOS } from './zones.js'

export type { Scenario } from '../kit/scenario.js'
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
