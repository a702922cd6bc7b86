// Decides whether a server counts as dead, and why (PROTOCOL 2.8). It is a pure function of the evidence.
import type { ConfigState, Millis, NodeId } from '@coppice/protocol'
import { MAX_EXCUSED_MS } from '../tuning.ts'
import type { Evidence } from './evidence.ts'
import { deadlineOf, timeoutOf } from './timeouts.ts'

interface Dead {
  /** A server that is `stuck` responds, but its disk or its acknowledgements make no progress. */
  readonly cause: 'ended' | 'silent' | 'lostData' | 'stuck'
  readonly why: string
  /** The time since which the server has held up commits. */
  readonly since: Millis
}

export function deathOf(e: Evidence, id: NodeId): Dead | undefined {
  return absent(e, id) ?? stuck(e, id)
}

/** The minimum number of members after an automatic change. */
export function minReplicas(s: ConfigState): number {
  return s.params.minReplicas ?? Math.floor(s.wanted / 2) + 1
}

function absent(e: Evidence, id: NodeId): Dead | undefined {
  const { now, chosen } = e.judge
  const [since, deadline] = [e.silentSince(id), deadlineOf(e, id)]
  if (now >= e.goneAt(id)) return { cause: 'ended', why: 'has ended', since: e.goneAt(id) }
  if (now >= deadline) return { cause: 'silent', why: `is silent for ${Math.round(deadline - since)} ms`, since }
  const hasLost = chosen.members.includes(id) && e.lostData(now, id)
  return hasLost ? { cause: 'lostData', why: 'has lost data', since: now } : undefined
}

/** Finds a member's report of a stuck fsync or of missing acknowledgements for which `id` is to blame. */
function stuck(e: Evidence, id: NodeId): Dead | undefined {
  const { now, chosen } = e.judge
  for (const reporter of chosen.members) {
    const { trouble, epoch } = e.freshReport(now, reporter) ?? {}
    if (trouble === undefined || epoch !== chosen.epoch) continue
    const { kind, sinceMs, waitingFor } = trouble
    const present = chosen.members.filter((member) => absent(e, member) === undefined)
    if (!present.includes(reporter) || sinceMs < timeoutOf(e, waitingFor[0] ?? reporter)) continue
    const owing = waitingFor.filter(
      (other) => present.includes(other) && (kind === 'fsync' || !isExcused(e, other, sinceMs)),
    )
    // A member that waits for too many others is probably the one that is cut off.
    const isCutOff =
      present.length - owing.length < minReplicas(chosen) && !owing.includes(reporter) && owing.length > 1
    if (isCutOff ? id !== reporter : !owing.includes(id)) continue
    const fault = kind === 'fsync' ? 'has a stuck fsync' : 'withholds acknowledgements'
    const why = `${isCutOff ? `waits for ${owing.join(', ')}` : fault} for ${Math.round(sinceMs)} ms`
    return { cause: 'stuck', why, since: now - sinceMs }
  }
  return undefined
}

/**
 * Whether the member's link is not why it withholds acknowledgements: it has promised a later epoch, it waits for user
 * code (S7), or it reports a stuck disk, for which it is judged by that report.
 */
function isExcused(e: Evidence, id: NodeId, sinceMs: Millis): boolean {
  const { epoch = 0, sealedFor = 0, trouble } = e.report(id) ?? {}
  if (trouble?.kind === 'fsync') return true
  return Math.max(epoch, sealedFor) > e.judge.chosen.epoch || (e.waitsForMachine(id) && sinceMs < MAX_EXCUSED_MS)
}
