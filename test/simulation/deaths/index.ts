// The table of failures during a reconfiguration, for test/soak/deaths.mjs.
export { ARROWS } from './arrows.js'
export { DEATHS } from './deaths.js'
export { DISTURBANCES } from './disturbances.js'
