// The deprecated name of the entry point `diagnostics`.
import { describeEvent, describeFinding } from './diagnostics.js'

export * from './diagnostics.js'

/** @deprecated Use `describeEvent`. */
export const wordsOfEvent = describeEvent

/** @deprecated Use `describeFinding`. */
export const wordsOfFinding = describeFinding
