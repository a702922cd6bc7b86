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
const PLACES: readonly (readonly [RegExp, MachinePart])[] = [
  [/\/node_modules\/zod\//, 'schemas'],
  [/\/machine\/src\/core\/(patch\/|outcomes)/, 'outcomes'],
  [/\/machine\/src\/core\/state\//, 'drafts of the state'],
  [/\/machine\/src\/core\/(data\/|wire)/, 'data as bytes'],
  [/\/machine\/src\/shell\/(guard|watchdog)/, 'guard'],
  [/\/machine\/src\//, 'commands'],
  ...BY_PLACE,
]

export type Question = 'micros' | 'profile' | 'parts'
/** CPU time in µs: the total since the process started, or by part since `profile` was requested. */
export type Reported = number | Partial<Record<MachinePart, number>>

const EVERY_US = 250
let session: Session | undefined

export async function reportOwnUsage(question: Question): Promise<Reported> {
  if (question === 'profile') {
    session = new Session()
    session.connect()
    await session.post('Profiler.enable')
    await session.post('Profiler.setSamplingInterval', { interval: EVERY_US })
    await session.post('Profiler.start')
  }
  if (question === 'parts') {
    const { profile } = await session!.post('Profiler.stop')
    return Object.fromEntries(timesOf(profile, PLACES).times)
  }
  const { user, system } = process.cpuUsage()
  return user + system
}
