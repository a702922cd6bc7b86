// Why a cluster trusts a CA of users, as the route /client-ca reports it.
import type { NodeId } from '../cluster/ids.js'

/** @internal One part of the trust. A part that neither a command nor a replica names has come from a backup. */
export interface TrustSource {
  /** Null stands for the rule that a password needs a certificate. */
  readonly ca: { readonly subject: string; readonly fingerprint: string } | null
  /** Whether `coppice certs client-ca` has added it. */
  readonly isAdded: boolean
  /** The replicas, present or former, whose settings name it. */
  readonly replicas: readonly NodeId[]
}
