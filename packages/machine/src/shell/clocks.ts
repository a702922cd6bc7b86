// Guards the clocks of Node other than `Date`. While user code runs, `Temporal.Now` gives the time of the log, and the
// others are forbidden. They are wrapped once per process, so that a module that has imported one by name is guarded too.
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { forbidden, running, sourced, TIME } from './forbidden.ts'

type Method = (this: unknown, ...args: unknown[]) => unknown

/** The part of the Temporal API that is needed here. Node can be built without it. */
interface TemporalApi {
  readonly Now: object
  readonly Instant: { fromEpochMilliseconds(ms: number): { toZonedDateTimeISO(zone: unknown): Zoned } }
}
type Zoned = Record<'toInstant' | 'toPlainDateTime' | 'toPlainDate' | 'toPlainTime', () => unknown>

/** Entries of older log formats ran with these clocks available, and must replay in the same way. */
const isGuarded = (): boolean => running.scope?.rules.records === 'outcomes'

/** Makes a method or a getter of `owner` call `guarded` while user code runs. A name that this Node lacks is skipped. */
function guard(owner: object | undefined, name: string, guarded: Method): void {
  const descriptor = owner && Object.getOwnPropertyDescriptor(owner, name)
  if (descriptor?.configurable !== true) return
  const part = descriptor.get === undefined ? 'value' : 'get'
  const native = descriptor[part] as Method
  const wrapper = new Proxy(native, {
    apply: (_, self, args) => Reflect.apply(isGuarded() ? guarded : native, self, args),
  })
  Object.defineProperty(owner, name, { [part]: wrapper })
}

function guardTemporal({ Now, Instant }: TemporalApi): void {
  const now = sourced('Temporal.Now', TIME, (sources) => sources.now)
  const zoned = (zone: unknown = 'UTC'): Zoned => Instant.fromEpochMilliseconds(now()).toZonedDateTimeISO(zone)
  guard(Now, 'instant', () => zoned().toInstant())
  guard(Now, 'zonedDateTimeISO', zoned)
  guard(Now, 'plainDateTimeISO', (zone) => zoned(zone).toPlainDateTime())
  guard(Now, 'plainDateISO', (zone) => zoned(zone).toPlainDate())
  guard(Now, 'plainTimeISO', (zone) => zoned(zone).toPlainTime())
  guard(Now, 'timeZoneId', () => 'UTC')
}

let isPatched = false

export function guardClocks(): void {
  if (isPatched) return
  isPatched = true
  const { Temporal } = globalThis as { Temporal?: TemporalApi }
  if (Temporal !== undefined) guardTemporal(Temporal)
  const owners: [label: string, owner: object, names: string[]][] = [
    ['process.hrtime', process.hrtime, ['bigint']],
    ['process', process, ['hrtime', 'uptime', 'cpuUsage', 'threadCpuUsage', 'resourceUsage']],
    ['os', os, ['uptime']],
    ['crypto', crypto, ['randomUUIDv7']],
    [
      'performance',
      Object.getPrototypeOf(globalThis.performance) as object,
      ['now', 'timeOrigin', 'mark', 'measure', 'toJSON', 'eventLoopUtilization'],
    ],
    ['Event', Event.prototype, ['timeStamp']],
    ['File', File.prototype, ['lastModified']],
  ]
  for (const [label, owner, names] of owners)
    for (const name of names) guard(owner, name, forbidden(`${label}.${name}`, TIME))
  syncBuiltinESMExports()
}
