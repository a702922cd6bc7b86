// Measures one caller's put and get with three replicas, beside the host's lower bounds: a durable append of the same
// record by three processes at once, and one WebSocket round trip.
import { join } from 'node:path'
import { startScript, nextMessage } from '../base/script.ts'
import { measure } from '../base/side.ts'
import type { Measurement, Side } from '../base/side.ts'
import { median } from '../base/stats.ts'
import type { AtEnd } from '../base/tool.ts'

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

async function appendsAtOnce(atEnd: AtEnd, dir: string): Promise<number> {
  const begin = Date.now() + START_MS
  const children = Array.from({ length: PROCESSES }, (_, i) =>
    startScript(
      atEnd,
      new URL('./append-process.ts', import.meta.url),
      join(dir, `append-${i}`),
      RECORD_BYTES,
      begin,
      EVERY_MS,
      APPENDS,
    ),
  )
  const took = await Promise.all(children.map((child) => nextMessage<number[]>(child)))
  return median(Array.from({ length: APPENDS }, (_, i) => Math.max(...took.map((each) => each[i]!))))
}

async function roundTrips(atEnd: AtEnd, bytes: number): Promise<number> {
  const server = startScript(atEnd, new URL('./echo-process.ts', import.meta.url))
  const port = await nextMessage<number>(server)
  const client = startScript(atEnd, new URL('./echo-process.ts', import.meta.url), port, bytes, SECONDS * 1_000)
  const took = await nextMessage<number[]>(client)
  for (const child of [client, server]) child.disconnect()
  return median(took)
}
