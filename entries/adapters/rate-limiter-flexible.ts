// Coppice store for rate-limiter-flexible: points that are counted exactly once.
export { RateLimiterCoppice } from '../../adapters/rate-limiter-flexible/src/index.ts'
export type { RateLimiterCoppiceOptions } from '../../adapters/rate-limiter-flexible/src/index.ts'
