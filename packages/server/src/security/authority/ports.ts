// The interfaces that the authority requires from its callers.
import type { ConfigState } from '@coppice/protocol'
import type { CertificateName } from '@coppice/runtime'

/** A server's client of its own cluster: an `AdminClient` that presents the server's certificate. */
export interface ClusterClient {
  getGroup(): Promise<{ readonly state: ConfigState }>
  readonly tokens: {
    /**
     * Consumes one use of the join secret with this hash. `use` identifies the request, so that a retry is not counted
     * again. In the result, `ordinal` is the number of this use, starting at 1. If `ok` is false, `message` gives the
     * reason.
     */
    use(
      hash: string,
      use: string,
    ): Promise<{ readonly ok: boolean; readonly message: string; readonly ordinal: number }>
  }
}

/** Handles the requests to one path. `peer` is the identity in the caller's certificate. */
export type Answer = (body: unknown, peer: CertificateName | undefined) => Promise<object>
