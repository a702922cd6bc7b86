// A cluster's requirements for the certificates of its users, as a server's transport sees them.

/** What a cluster requires of the certificates of its users. */
export interface ClientTrust {
  /** The CAs, as PEM, whose client certificates identify users. */
  readonly cas: string
  /** Whether a user's password counts only on a connection with a client certificate. */
  readonly requiresCertificate: boolean
}

export interface ChangingClientTrust {
  readonly current: ClientTrust
  /** Calls `run` after each change. Returns a function that unsubscribes. */
  onChange(run: () => void): () => void
}
