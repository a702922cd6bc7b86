// Directed scenarios: named sequences of faults on an otherwise healthy cluster, with all invariants checked. Tests run
// them one by one.
import { CALL_STORIES } from './calls.js'
import { CHANGE_STORIES } from './changes.js'
import { LEASE_STORIES } from './leases.js'
import { OUT_OF_TOUCH_STORIES } from './out-of-touch.js'
import { MACHINE_STORIES } from './machines.js'
import { PLAN_STORIES } from './plans.js'
import { ROLLING_STORIES } from './rolling.js'
import type { Story } from './tell.js'
import { ZONE_STORIES } from './zones.js'

export type { Story } from './tell.js'
/** Directed sequences of faults that must not violate any invariant. */
export const STORIES: readonly Story[] = [
  ...MACHINE_STORIES,
  ...CHANGE_STORIES,
  ...PLAN_STORIES,
  ...ROLLING_STORIES,
  ...LEASE_STORIES,
  ...OUT_OF_TOUCH_STORIES,
  ...CALL_STORIES,
  ...ZONE_STORIES,
]
