// Measures CPU time, which is steadier than the clock on a shared host.
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const STAT = '/proc/self/stat'
const TICKS_PER_SECOND = 100
const recordsFile = () => join(process.env.TEST_RUN_DIR, 'cpu-times.jsonl')

/** The CPU seconds of this process. On Linux, they include its ended children and the descendants that those waited for. */
export function cpuSeconds() {
  const { user, system } = process.cpuUsage()
  const own = (user + system) / 1e6
  if (!existsSync(STAT)) return own
  const fields = readFileSync(STAT, 'latin1').split(') ').at(-1).split(' ')
  return own + (Number(fields[13]) + Number(fields[14])) / TICKS_PER_SECOND
}

/** Passes the CPU time of a test file from a worker to the test runner. */
export function recordCpuTime(file, seconds) {
  appendFileSync(recordsFile(), `${JSON.stringify([file, seconds])}\n`)
}

/** The latest CPU time of each test file in this run. */
export function recordedCpuTimes() {
  const lines = existsSync(recordsFile()) ? readFileSync(recordsFile(), 'utf8').trimEnd().split('\n') : []
  return new Map(lines.map((line) => JSON.parse(line)))
}
