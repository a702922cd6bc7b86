// Tells from the members' reports which of them lack history (PROTOCOL 7 H4).
import { SAFE_HISTORY_HOLDERS, type NodeId } from '@coppice/protocol'
import type { Detector } from '../liveness/detector.ts'

/** The running members that are still copying history. */
export function missingHistoryOf(detector: Detector): { id: NodeId; bytes: number }[] {
  const { now, chosen } = detector.judge
  return chosen.members
    .map((id) => ({ id, bytes: detector.report(id)?.missingHistory ?? 0 }))
    .filter(({ id, bytes }) => bytes > 0 && detector.alive(now, id))
}

/** Whether a server that is shutting down should first supply its history, because too few members have as much. */
export function isHistoryNeeded(detector: Detector, leaver: NodeId): boolean {
  const { now, chosen } = detector.judge
  const missingAt = (id: NodeId): number => detector.report(id)?.missingHistory ?? 0
  const staying = chosen.members.filter((id) => detector.alive(now, id) && detector.report(id)?.leaving !== true)
  const holders = staying.filter((id) => missingAt(id) <= missingAt(leaver))
  return holders.length < Math.min(SAFE_HISTORY_HOLDERS, staying.length)
}
