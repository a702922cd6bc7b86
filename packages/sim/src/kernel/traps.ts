// During a simulation, Date.now, new Date() and Math.random throw, because real time or randomness would make a run
// unrepeatable.

interface Globals {
  Date: { now: () => number }
  Math: { random: () => number }
}

/**
 * Makes Date.now and Math.random throw, and returns a function that restores them. No other code is affected, because a
 * whole run takes place within one macrotask.
 */
export function setTraps(): () => void {
  const globals = globalThis as unknown as Globals
  const now = globals.Date.now
  const random = globals.Math.random
  globals.Date.now = () => {
    throw new Error('Date.now was called in simulation')
  }
  globals.Math.random = () => {
    throw new Error('Math.random was called in simulation')
  }
  return () => {
    globals.Date.now = now
    globals.Math.random = random
  }
}
