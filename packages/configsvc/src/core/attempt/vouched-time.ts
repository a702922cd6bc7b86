// Combines the members' estimates of the log's time at the end of an epoch (PROTOCOL 6), so that time continues to
// advance while there is no primary. The estimate of a single process is trusted if that process was running the whole
// time. An estimate from a host's clocks, which also covers periods in which the process was down, counts only if a
// majority agrees.
import { epochAt } from '@coppice/protocol'
import type { ConfigState, Millis, NodeId } from '@coppice/protocol'
import type { EnterMessage } from './enter.ts'
import type { SealReply } from './seal.ts'

/** An answer to SEAL, with its arrival time. */
export interface TimedReply {
  readonly answer: SealReply
  readonly at: Millis
}

/**
 * One member's estimate of the log's time (`elapsedMs`), and the primary's timestamp from which the member extrapolated
 * (`wordMs`).
 */
interface Counted {
  readonly elapsedMs: Millis
  readonly wordMs: Millis
}

const latestFirst = (a: Counted, b: Counted): number => b.elapsedMs - a.elapsedMs

/**
 * Returns lower bounds for the current log time and for the current real time, for an epoch that continues the log of
 * `source`. Returns undefined if no member has an estimate; the log's time then does not advance.
 */
export function vouchedTime(
  prev: ConfigState,
  source: SealReply,
  answers: ReadonlyMap<NodeId, TimedReply>,
  now: Millis,
): EnterMessage['time'] {
  const newest = epochAt(source.lineage, source.nextIndex - 1)
  const sure: Counted[] = []
  const kept: Counted[] = []
  let earliestMs = 0
  for (const id of prev.members) {
    const reply = answers.get(id)
    const time = reply?.answer.time
    // `newest` is the epoch of the log's last entry. Ignore a member that never received a message from the primary of
    // that epoch. The log's time may have stalled before that epoch, and such a member would not know about the stall.
    if (reply?.answer.ok !== true || time === undefined || time.epoch < newest) continue
    const since = (now - reply.at) / (1 + prev.params.drift)
    sure.push({ elapsedMs: time.sureMs + since, wordMs: time.sureWordMs })
    kept.push({ elapsedMs: time.keptMs + since, wordMs: time.keptWordMs })
    earliestMs = Math.max(earliestMs, time.earliestMs)
  }
  if (sure.length === 0) return undefined
  const together = kept.sort(latestFirst)[Math.floor(prev.members.length / 2)]
  if (together !== undefined) sure.push(together)
  const { elapsedMs, wordMs } = sure.sort(latestFirst)[0]!
  return { elapsedMs: Math.floor(elapsedMs), wordMs, earliestMs }
}
