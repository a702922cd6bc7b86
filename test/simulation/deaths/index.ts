// The table of failures during a reconfiguration, for test/soak/deaths.mjs.
export { ARROWS } from './arrows.ts'
export { DEATHS } from './deaths.ts'
export { DISTURBANCES } from './disturbances.ts'
