// Helpers for the clients that build on a clerk. This is not a public API.
export { unlessUnreachable } from '../client/calls/fail-fast.js'
export { inContext } from '../client/calls/observed.js'
export { drainOf, Loop, WorkCount } from '../client/drain.js'
export { INSPECT, summaryOf } from '../client/summary.js'
