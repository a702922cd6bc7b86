// The reports of a server to the monitor that is attached to it.
import type { Millis } from '../cluster/ids.ts'
import type { CountedDurations } from './durations.ts'
import type { ConfigStats, ReplicaStats } from './stats.ts'

/** The statistics that a server's core provides. A config server has `config`, and a replica has `replica`. */
export interface OwnStats {
  /** The delays of the event loop. */
  readonly loopDelays: CountedDurations
  readonly config?: ConfigStats
  readonly replica?: ReplicaStats
  /** The certificates that clients of the etcd API use at this replica. */
  readonly clientCertificates?: readonly ClientCertificate[]
}

/** The validity period of a certificate, in ms since 1970. */
export interface Certificate {
  readonly notBeforeMs: Millis
  readonly notAfterMs: Millis
}

/** The certificate of a client. */
export interface ClientCertificate extends Certificate {
  /** `token NAME` or `user NAME`. */
  readonly client: string
}

export type Labels = Readonly<Record<string, string>>

/** A metric before it is serialised. */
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

/** How long ago a log entry was committed. */
export interface EntryAge {
  /** The entry is at least this old, and older by at most the distance between two samples. */
  readonly ms: Millis
  /** True if the entry may be much older, because this server did not see it being committed. */
  readonly isLowerBound: boolean
}
