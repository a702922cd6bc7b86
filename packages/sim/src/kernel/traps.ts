// During a simulation, Date.now, new Date() and Math.random throw, because real time or randomness would make a run
// unrepeatable.

interface Globals {
  Date: { now: () => number }
  Math: { random: () => number }
}

/**
 * Installs the traps and returns a function that removes them. A run never leaves its macrotask, so no other code is
 * affected.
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
