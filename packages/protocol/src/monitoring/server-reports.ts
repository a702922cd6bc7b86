// What a server reports to the monitor that is attached to it.
import type { Millis, NodeId } from '../cluster/ids.js'
import type { Release } from '../versions/releases.js'
import type { CountedDurations } from './durations.js'
import type { LargestHolder, LimitUse, ConfigStats, ReplicaStats } from './stats.js'

/**
 * The statistics that a server's core provides. A config server has `config`, and a replica has `replica`.
 * @internal
 */
export interface OwnStats {
  /** The delays of the event loop. */
  readonly loopDelays: CountedDurations
  readonly config?: ConfigStats
  readonly replica?: ReplicaStats
  /** The certificates that clients of the etcd API use at this replica. */
  readonly clientCertificates?: readonly ClientCertificate[]
}

/** @internal The validity period of a certificate, in ms since 1970. */
export interface Certificate {
  readonly notBeforeMs: Millis
  readonly notAfterMs: Millis
}

/** @internal The certificate of a client. */
export interface ClientCertificate extends Certificate {
  /** `token NAME` or `user NAME`. */
  readonly client: string
}

/** @internal The part of `/process` that only replicas report. */
export interface ReplicaVitals {
  /** The latency of a small durable write in ms; absent until it has been measured. */
  readonly diskMs?: number
  /** The group's data format, such as "vkv/6 log/4"; absent while the replica loads its state. */
  readonly format?: string | undefined
  /** The release at which the replica holds the data formats, if any. */
  readonly holdVersion?: Release | undefined
  /** The number of watches, and the largest number on a single connection. */
  readonly watches: { readonly count: number; readonly mostOfOne: number }
  /** @internal */
  readonly limits?: readonly LimitUse[] | undefined
  /** @internal */
  readonly holders?: Readonly<Record<'watches' | 'connections', LargestHolder | undefined>>
  /** The last renewal of an etcd lease that was refused because its caller had no identity. */
  readonly refusedRenewal?: { readonly from: string; readonly agoMs: number } | undefined
  /** At a primary with steady writes, the time that nearly every write waits for each backup. */
  readonly backupWaits?: readonly { readonly id: NodeId; readonly ms: number }[] | undefined
  /** Writes by the zone of their client, since this replica became the primary. */
  readonly writes: readonly { readonly zone: string; readonly operations: number }[]
}

export type Labels = Readonly<Record<string, string>>

/** @internal A metric before it is serialised. */
export type Metric =
  | {
      readonly type: 'gauge' | 'counter'
      readonly name: string
      readonly help: string
      readonly values: readonly (readonly [Labels, number])[]
    }
  | {
      readonly type: 'histogram'
      readonly name: string
      readonly help: string
      readonly durations: CountedDurations
      readonly labels?: Labels
    }

/** @internal How long ago a log entry was committed. */
export interface EntryAge {
  /** The entry is at least this old, and older by at most the distance between two samples. */
  readonly ms: Millis
  /** True if the entry may be much older, because this server did not see it being committed. */
  readonly isLowerBound: boolean
}

/** @internal The rights of a viewer. Without prefixes, they cover all keys. A user may have `view`: `read` without locks. */
export interface Rights {
  readonly scopes: readonly string[]
  readonly prefixes: readonly string[]
}
