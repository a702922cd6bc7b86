// What was seen of a server from near by. Whatever is not known is left out, and nothing is found by it.
import type { ConfigState, NodeId, ProcessStatus } from '@coppice/protocol'
import type { PeerLink } from '@coppice/runtime/server'
import type { Happened } from '../event-words.js'

/** What happened within this time is taken to go on. */
export const LATELY_MS = 60_000

/** What a process tells of itself at /process. */
export interface Vitals {
  /** '' until it knows it. */
  readonly clusterId: string
  /** The part of its memory that JavaScript uses: it has a limit of its own. */
  readonly heap: { readonly usedBytes: number; readonly limitBytes: number }
  /** Open connections, how many there may be, and the open files that this comes from. */
  readonly connections: { readonly count: number; readonly most: number; readonly files: number }
  readonly links: readonly PeerLink[]
  /** Of a replica. */
  readonly replica?: ReplicaVitals
}

/** What a replica has counted. */
export interface ReplicaVitals {
  /** How long a small durable write takes, ms; left out while it is not known. */
  readonly diskMs?: number
  /** How many watches there are, and how many of them one connection has. */
  readonly watches: { readonly count: number; readonly mostOfOne: number }
  /** Writes by the zone they came from, since this replica leads. */
  readonly writes: readonly { readonly zone: string; readonly operations: number }[]
}

/** Why a server does not answer, and what helps. */
export interface Diagnosis {
  readonly name: string
  readonly words: string
  /** What helps; undefined: to start it again. */
  readonly next?: string
  /** The command that does so, where it is known. */
  readonly startWith?: string
}

/** One server of a cluster, as somebody has looked at it. */
export interface Looked {
  readonly id: NodeId
  readonly kind: 'config' | 'replica'
  readonly address: string
  readonly zone: string | null
  /** undefined: it does not answer. */
  readonly status?: ProcessStatus | undefined
  /** How long that answer took. */
  readonly tookMs?: number | undefined
  readonly diagnosis?: Diagnosis | undefined
  readonly vitals?: Vitals | undefined
  /** How far its clock is ahead of that of whoever looks, ms. */
  readonly clockAheadMs?: number | undefined
  /** What happened there in the last minutes. */
  readonly events?: readonly (Happened & { readonly agoMs: number })[] | undefined
}

/** All that was seen of a cluster. */
export interface LookedAt {
  /** undefined: no config server tells of the group. */
  readonly state: ConfigState | undefined
  /** Why the cluster does not let in whoever looks. */
  readonly refusal?: string | undefined
  readonly servers: readonly Looked[]
}
