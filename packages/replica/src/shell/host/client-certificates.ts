// The client certificates in use at a replica, for the warning before one expires. The group cannot list them: it does
// not know which tokens stand for certificates, and other CAs issue those of users.
import type { ClientCertificate } from '@coppice/protocol/internal/helpers'

/** A certificate counts as in use for this long after its last connection, which covers a job that runs daily. */
const REMEMBERED_MS = 25 * 3_600_000
const MAX_CLIENTS = 10_000
/** Only the clients whose certificates expire first are reported, because each is a time series. */
const MAX_REPORTED = 100

interface Use {
  readonly certificate: ClientCertificate
  connections: number
  usedAtMs: number
}

export class ClientCertificates {
  readonly #byClient = new Map<string, Use[]>()
  readonly #now: () => number

  constructor(now: () => number) {
    this.#now = now
  }

  /** Counts a connection. Returns the function to call when it has closed. */
  add(certificate: ClientCertificate): () => void {
    const { client, notAfterMs } = certificate
    const uses = this.#usesOf(client)
    let use = uses.find((each) => each.certificate.notAfterMs === notAfterMs)
    if (use === undefined) uses.push((use = { certificate, connections: 0, usedAtMs: 0 }))
    if (this.#byClient.size < MAX_CLIENTS || this.#byClient.has(client)) this.#byClient.set(client, uses)
    use.connections++
    return () => {
      use.connections--
      use.usedAtMs = this.#now()
    }
  }

  /** Returns for each client the certificate that expires first. */
  inUse(): ClientCertificate[] {
    const earliest: ClientCertificate[] = []
    for (const client of this.#byClient.keys()) {
      const [first] = this.#usesOf(client)
        .map(({ certificate }) => certificate)
        .sort(byExpiry)
      if (first === undefined) this.#byClient.delete(client)
      else earliest.push(first)
    }
    return earliest.sort(byExpiry).slice(0, MAX_REPORTED)
  }

  /** A certificate without connections is forgotten as soon as its client has shown one that lasts longer. */
  #usesOf(client: string): Use[] {
    const uses = this.#byClient.get(client) ?? []
    const lastEndMs = Math.max(...uses.map(({ certificate }) => certificate.notAfterMs))
    return uses.filter(
      ({ certificate, connections, usedAtMs }) =>
        connections > 0 || (certificate.notAfterMs === lastEndMs && this.#now() - usedAtMs < REMEMBERED_MS),
    )
  }
}

function byExpiry(a: ClientCertificate, b: ClientCertificate): number {
  return a.notAfterMs - b.notAfterMs
}
