// The facts from which the verdict on a server is computed (PROTOCOL 2.8). Only the detector records them.
import type { ConfigState, Millis, NodeId, Report } from '@coppice/protocol'
import type { OwnHealth } from './own-health.ts'

/** The config leader, as the judge of one group's servers. */
export interface Judge {
  readonly now: Millis
  /** The group's newest chosen register value. */
  readonly chosen: ConfigState
  readonly health: OwnHealth
  /** S8: whether most of a running server's peers cannot dial it. */
  isUndialable(id: NodeId): boolean
}

/** See `Detector` for the meaning of each fact. */
export interface Evidence {
  readonly judge: Judge
  readonly failMs: Millis
  report(id: NodeId, withinMs?: Millis): Report | undefined
  freshReport(now: Millis, id: NodeId): Report | undefined
  silentSince(id: NodeId): Millis
  processHeardAt(id: NodeId): Millis
  goneAt(id: NodeId): Millis
  waitsForMachine(id: NodeId): boolean
  machineMs(id: NodeId): Millis
  lostData(now: Millis, id: NodeId): boolean
}
