// The report of each process of this benchmark about itself: its CPU time, in total and by part.
import { Session } from 'node:inspector/promises'
import { BY_PLACE, timesOf, type Part } from '../profile/parts.ts'

/** The parts that only commands have, in addition to those of every operation. */
export const MACHINE_PARTS = [
  'schemas',
  'drafts of the state',
  'outcomes',
  'data as bytes',
  'guard',
  'commands',
] as const
export type MachinePart = Part | (typeof MACHINE_PARTS)[number]

/** The first matching pattern applies. */
export const PLACES: readonly (readonly [RegExp, MachinePart])[] = [
  [/\/node_modules\/zod\//, 'schemas'],
  [/\/machine\/src\/core\/(patch\/|outcomes)/, 'outcomes'],
  [/\/machine\/src\/core\/state\//, 'drafts of the state'],
  [/\/machine\/src\/core\/(data\/|wire)/, 'data as bytes'],
  [/\/machine\/src\/shell\/(guard|watchdog)/, 'guard'],
  [/\/machine\/src\//, 'commands'],
  ...BY_PLACE,
]

const EVERY_US = 250
const session = new Session()

/** The CPU time since the process started. */
export function micros(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

export async function startProfile(): Promise<void> {
  session.connect()
  await session.post('Profiler.enable')
  await session.post('Profiler.setSamplingInterval', { interval: EVERY_US })
  await session.post('Profiler.start')
}

/** Resolves with the µs of each part. */
export async function stopProfile(): Promise<Partial<Record<MachinePart, number>>> {
  const { profile } = await session.post('Profiler.stop')
  session.disconnect()
  return Object.fromEntries(timesOf(profile, PLACES).times)
}
