// The group's clock. The log's time only counts what has certainly passed, so it falls behind with each failover and
// stands still between a backup and its restore. From log format 6 on, the primary corrects the difference from its wall
// clock, and notes each correction in the log record.
import { INDEXES_OF_A_LIFE, Reader, Writer, type BytesPort, type Index, type Millis } from '@coppice/protocol'
import type { LocalInputs } from '@coppice/replica'
import { decodeData } from './data/decode.ts'
import { encodeData } from './data/encode.ts'
import type { Root, Stamp } from './root.ts'

/** The part of the state that determines the group's time. */
export type GroupClock = Pick<Root, 'clock' | 'stamp'>

/** The clocks of two healthy hosts differ by less than this. */
export const MAX_SKEW_MS = 1_000
/** The primary corrects a lag above this value. */
const MAX_LAG_MS = 50

export const shiftOf = ({ stamp }: GroupClock): Millis => stamp?.shiftMs ?? 0

/** Returns the Unix time at the log time `elapsedMs`. */
export const nowAt = (group: GroupClock, elapsedMs: Millis): Millis => (group.clock ?? 0) + shiftOf(group) + elapsedMs

/**
 * Returns the shift with which the group follows a wall clock that showed `originMs` at log time 0. A group that is
 * behind jumps forward. A group that is ahead runs at half speed during the `passedMs` since its last entry, so that
 * its time never goes back.
 */
export function correctedShift(
  group: GroupClock,
  originMs: Millis | undefined,
  passedMs: Millis,
  maxLagMs = MAX_LAG_MS,
): Millis {
  const shiftMs = shiftOf(group)
  if (originMs === undefined || group.clock === undefined) return shiftMs
  const wanted = originMs - group.clock
  if (wanted > shiftMs + maxLagMs) return wanted
  return wanted < shiftMs - MAX_SKEW_MS ? Math.max(wanted, shiftMs - Math.floor(Math.max(0, passedMs) / 2)) : shiftMs
}

/** Returns the log time at which a timer is due, once the primary has made up for any lag of the group's clock. */
export function dueAtOf(timerAt: Millis, group: GroupClock | undefined, inputs: LocalInputs | undefined): Millis {
  return group === undefined || timerAt === Infinity ? timerAt : timerAt - correctedShift(group, inputs?.originMs(), 0)
}

/** Returns the stamp that the primary notes for entry `index`, or undefined if the current one remains valid. */
export function nextStamp(group: GroupClock, shiftMs: Millis, index: Index, random: () => number): Stamp | undefined {
  const { stamp } = group
  const restores = Math.floor(index / INDEXES_OF_A_LIFE)
  if (stamp?.restores === restores) return stamp.shiftMs === shiftMs ? undefined : { ...stamp, shiftMs }
  const parts = [Math.abs((group.clock ?? 0) + shiftMs), random() * 2 ** 32]
  return { shiftMs, identity: parts.map((part) => Math.floor(part).toString(36)).join(''), restores }
}

export function encodeStamp({ shiftMs, identity, restores }: Stamp, port: BytesPort): Uint8Array {
  const out = new Writer(64)
  encodeData([shiftMs, identity, restores], out, port)
  return out.view()
}

export function decodeStamp(bytes: Uint8Array, port: BytesPort): Stamp {
  const [shiftMs, identity, restores] = decodeData(new Reader(bytes), port) as [Millis, string, number]
  return { shiftMs, identity, restores }
}
