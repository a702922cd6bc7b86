// The public types of an import from etcd. They have their own file, so that a user's compiler need not load the types
// of protobufjs.
import type { Tokens } from '@coppice/clerk/core'

/** The address of an etcd cluster, and the credentials for it. */
export interface EtcdSource {
  /** The client ports as host:port. The first one that accepts a connection is used. */
  readonly endpoints: readonly string[]
  /**
   * The CA certificate, client certificate and client key, in PEM format. If this field is set, the connection uses
   * TLS. If `ca` is omitted, the CAs that Node trusts are used.
   */
  readonly tls?:
    | { readonly ca?: string | undefined; readonly cert?: string | undefined; readonly key?: string | undefined }
    | undefined
  /** The user to log in as, if the cluster has authentication enabled. */
  readonly user?: { readonly name: string; readonly password: string } | undefined
}

/** The outcome of an import. */
export interface EtcdImport extends ImportedUsers {
  /** The number of copied keys. */
  readonly keys: number
  /** The number of copied leases. */
  readonly leases: number
  /** The revision of the source that was copied. */
  readonly sourceRevision: number
  /**
   * The number of revisions that the source has written after the copied revision. These later writes were not copied.
   */
  readonly laterRevisions: number
  /** Whether the source refuses clients without a certificate. */
  readonly sourceRequiresCertificate: boolean
  /** The revision of the group after the import. */
  readonly revision: number
}

/** The group that receives the users and roles, and the passwords by user name. */
export interface UsersTarget {
  readonly tokens: Pick<Tokens, 'askUsers'>
  readonly passwords: ReadonlyMap<string, string>
  /** Runs before anything is copied from an etcd that requires a login or a certificate. A CoppiceError prevents the copy. */
  readonly beforeProtectedCopy?: (() => Promise<void>) | undefined
}

/** The users and roles of an import. */
export interface ImportedUsers {
  readonly users: readonly string[]
  readonly roles: readonly string[]
  /** The copied users whose passwords were not supplied. */
  readonly withoutPassword: readonly string[]
  /** The copied users whose supplied passwords etcd has refused. They have those passwords in the group. */
  readonly withOtherPassword: readonly string[]
  /** What it takes to copy the users and roles in `notCopied`. */
  readonly whyNotCopied: string | null
  /** The users and roles of the source that were not copied. Null if etcd refused to list them. */
  readonly notCopied: { readonly users: readonly string[] | null; readonly roles: readonly string[] | null }
}
