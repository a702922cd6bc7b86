// The operator who creates and revokes access tokens on a host of the cluster. The operator retries each request until
// a reply arrives, and reports each token's validity to the oracle (token-witness.ts).
import type { Caller, TokenChange } from '@coppice/protocol'
import type { Cluster } from '../cluster.ts'
import type { ClientHost } from '../hosts/client-host.ts'
import { check } from '../kernel/violation.ts'
import { askOnce } from './questions.ts'

const OWNER: Caller = { kind: 'server' }
const TIMEOUT_MS = 4_000

export class TokenOwner {
  readonly host: ClientHost
  readonly #cluster: Cluster
  readonly #isEnding: () => boolean
  #requests = 0

  /** `isEnding` returns true when no new token is needed any more. */
  constructor(cluster: Cluster, name: string, isEnding: () => boolean) {
    this.#cluster = cluster
    this.host = cluster.newClient(name, OWNER)
    this.#isEnding = isEnding
  }

  /**
   * Creates a token that may read and write the keys whose prefix is the token's name. Returns the hash of the token's
   * secret. Returns undefined if the run ends while some member's release is still too old for tokens.
   */
  async create(id: string, number: number): Promise<string | undefined> {
    const hash = number.toString(16).padStart(64, '0')
    const rights = { scopes: ['read' as const, 'write' as const], prefixes: [`${id}/`], ttlMs: null, uses: null }
    if (!(await this.#change({ kind: 'create', id, hash, ...rights }))) return undefined
    this.#cluster.oracle.tokens.is(hash, 'good')
    return hash
  }

  /** After this has returned, no request with the token may be accepted (I11). */
  async revoke(id: string, hash: string): Promise<void> {
    const { tokens } = this.#cluster.oracle
    tokens.is(hash, 'open')
    await this.#change({ kind: 'revoke', id })
    tokens.is(hash, 'over')
  }

  async #change(change: TokenChange): Promise<boolean> {
    while (change.kind !== 'create' || !this.#isEnding()) {
      const { primary, replicas } = this.#cluster
      const { address } = primary ?? this.host.random.pick(replicas)
      const question = { kind: 'tokens' as const, requestId: ++this.#requests, change }
      const answer = await askOnce(this.host, address, question, TIMEOUT_MS)
      if (answer?.kind === 'tokensAnswer' && answer.result !== null) {
        const { ok, message } = answer.result
        if (ok) return true
        // Only a creation may fail, which happens while some members have not confirmed that they support tokens.
        check(change.kind === 'create', 'I11', () => `a token cannot be revoked: ${message}`)
      }
      await this.host.sleep(this.host.random.between(5, 50))
    }
    return false
  }
}
