// Measures one caller's put and get with three replicas, beside the host's lower bounds: a durable append of the same
// record by three processes at once, and one WebSocket round trip.
import { join } from 'node:path'
import { measure } from '../base/side.ts'
import type { Measurement, Side } from '../base/side.ts'
import { median } from '../base/stats.ts'
import type { AtEnd } from '../base/tool.ts'
import { startClient } from '../harness/processes.ts'
import type * as Workload from './floor-workload.ts'

const RECORD_BYTES = 200
const PROCESSES = 3
const EVERY_MS = 5
const APPENDS = 400
const START_MS = 500
const SECONDS = 2

export interface Floor {
  /** Medians in ms. For appends, each sample is the slowest of the three. */
  readonly putMs: number
  readonly appendMs: number
  readonly getMs: number
  readonly roundTripMs: number
}

type Load = Pick<Measurement, 'keys' | 'valueBytes'>

export async function measureFloor(atEnd: AtEnd, dir: string, coppice: Side, load: Load): Promise<Floor> {
  const one = { ...load, callers: 1, seconds: SECONDS }
  const puts = await measure(coppice, { ...one, mix: 'put' })
  const appendMs = await appendsAtOnce(atEnd, dir)
  const gets = await measure(coppice, { ...one, mix: 'get' })
  const roundTripMs = await roundTrips(atEnd, load.valueBytes)
  return { putMs: puts.all.percentileMs(0.5), appendMs, getMs: gets.all.percentileMs(0.5), roundTripMs }
}

const start = (atEnd: AtEnd) => startClient<typeof Workload>(atEnd, import.meta.resolve('./floor-workload.ts'))

async function appendsAtOnce(atEnd: AtEnd, dir: string): Promise<number> {
  const clients = Array.from({ length: PROCESSES }, () => start(atEnd))
  // The appends coincide only if all processes have started before the first one is due.
  const appendAll = (count: number, begin: number): Promise<number[][]> =>
    Promise.all(
      clients.map(({ ask }, i) => ask('append', join(dir, `append-${i}`), RECORD_BYTES, begin, EVERY_MS, count)),
    )
  await appendAll(0, 0)
  const took = await appendAll(APPENDS, Date.now() + START_MS)
  return median(Array.from({ length: APPENDS }, (_, i) => Math.max(...took.map((each) => each[i]!))))
}

async function roundTrips(atEnd: AtEnd, bytes: number): Promise<number> {
  const port = await start(atEnd).ask('echo')
  return median(await start(atEnd).ask('ping', port, bytes, SECONDS * 1_000))
}
