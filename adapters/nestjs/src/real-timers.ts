// The timers of a shutdown, taken before a test of the application can replace them with fake ones that never fire.
import timers from 'node:timers/promises'

export const nextTurn: () => Promise<void> = timers.setImmediate
export const sleep: (ms: number) => Promise<void> = timers.setTimeout
