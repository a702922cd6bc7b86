// Runs the operations of the rows on one installed build, when the benchmark asks for them.
import { readFileSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { together } from '../base/calls.mjs'
import { GROUPS } from './rows/index.mjs'

export { configure, endRow } from './context.mjs'

/** A caller whose operations never leave the process yields this often, so that the timers of its client can fire. */
const OPERATIONS_PER_TURN = 4_096
const MICROS_PER_TICK = 10_000

/** The prepared sides of the current row. */
const sides = {}

export async function prepare(kind, group, place) {
  const row = GROUPS[group][place]
  const operation = await (kind === 'ours' ? row.ours : row.peer.prepare)()
  sides[kind] = { row, operation, next: 0 }
}

export async function reset(kind) {
  await sides[kind].operation.reset?.()
}

/** Every caller makes at least one operation. */
export async function run(kind, ms) {
  const side = sides[kind]
  const { callers = 1, maxOperations = Infinity } = side.row
  const [first, cpuBefore, begunAt] = [side.next, cpuMicros(), performance.now()]
  await together(callers, async (caller) => {
    do {
      await side.operation(side.next++, caller)
      if (side.next % OPERATIONS_PER_TURN === 0) await nextTurn()
    } while (performance.now() - begunAt < ms && side.next - first < maxOperations)
  })
  return { operations: side.next - first, micros: cpuMicros() - cpuBefore, ms: performance.now() - begunAt }
}

/** The CPU time of this process and of its children that have exited. */
function cpuMicros() {
  const { user, system } = process.cpuUsage()
  const [childUser, childSystem] = readFileSync('/proc/self/stat', 'utf8')
    .split(') ')[1]
    .split(' ')
    .slice(13)
    .map(Number)
  return user + system + (childUser + childSystem) * MICROS_PER_TICK
}
