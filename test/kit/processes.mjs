// Questions about processes that are known only by their id.
import { readFileSync } from 'node:fs'
import { until } from './wait.mjs'

/** Whether a process runs; one that ended and was not yet collected does not. */
export function isAlive(pid) {
  try {
    process.kill(pid, 0)
    return !readFileSync(`/proc/${pid}/stat`, 'latin1').includes(') Z ')
  } catch {
    return false
  }
}

/** Waits until none of them runs. */
export function allGone(pids) {
  return until('end of all processes', () => pids.every((pid) => !isAlive(pid)), 15_000)
}
