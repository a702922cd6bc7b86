// Checks how servers treat access tokens (I11). Once the call that revokes a token has returned, no server may accept a
// newly arriving request with that token. This holds whatever the server's role, and even if the server has not learned
// of the revocation. No request with a valid token may be rejected.
import { readU32, REPLY_SKIPPED } from '@coppice/protocol'
import type { ConnectionId, Index, Message, Millis, NodeId, RepliesMessage } from '@coppice/protocol'
import { check } from '../kernel/violation.ts'

/**
 * The validity of a token's secret. `good`: the secret is valid. `over`: it has been revoked. `open`: its creation or
 * revocation is still in flight.
 */
export type Worth = 'open' | 'good' | 'over'

/**
 * The time in ms for which a watcher may still receive changes after its token's revocation has returned. A round of
 * pings that started before the revocation can authorize such a late message.
 */
const ROUND_MS = 300

interface Secret {
  worth: Worth
  /** The time since which this validity applies. */
  at: Millis
  /** The commit index at that time. */
  commitIndex: Index
}

export class TokenWitness {
  readonly #now: () => Millis
  readonly #commitIndex: () => Index
  readonly #secretByHash = new Map<string, Secret>()
  /** For each connection and request, the validity that the client's token had when the request first arrived. */
  readonly #worthThen = new Map<string, Worth>()
  /** The number of requests that were rejected because their token was revoked. */
  refusals = 0

  constructor(now: () => Millis, commitIndex: () => Index = () => 0) {
    this.#commitIndex = commitIndex
    this.#now = now
  }

  /** Records the validity of a token's secret, as the token's owner knows it. */
  is(hash: string, worth: Worth): void {
    this.#secretByHash.set(hash, { worth, at: this.#now(), commitIndex: this.#commitIndex() })
  }

  /** Called when a server receives a message from a client whose token has this hash. */
  onMessage(connection: ConnectionId, hash: string, message: Message): void {
    const worth = this.#secretByHash.get(hash)?.worth ?? 'open'
    for (const name of namesIn(message)) {
      const key = `${connection} ${name}`
      if (!this.#worthThen.has(key)) this.#worthThen.set(key, worth)
    }
  }

  /**
   * Called when a server sends a reply or a notification to a client whose token has this hash. Checks that the server
   * accepted or rejected the token correctly.
   */
  onSent(server: NodeId, connection: ConnectionId, hash: string, message: Message): void {
    const secret = this.#secretByHash.get(hash)
    if (secret === undefined || revealsNothing(message)) return
    const names = namesIn(message)
    const then = names.map((name) => this.#worthThen.get(`${connection} ${name}`) ?? 'open')
    if (isDenial(message)) {
      if (then.includes('over')) this.refusals++
      const wrong = secret.worth === 'good' && then.includes('good') && !isRight(message)
      check(!wrong, 'I11', () => `${server} refuses a good token: ${JSON.stringify(message)}`)
      return
    }
    check(!then.includes('over'), 'I11', () => {
      return `${server} accepts ${names.join(', ')} with a token whose revoke had returned`
    })
    const isLate = message.kind === 'changes' && secret.worth === 'over' && this.#now() - secret.at > ROUND_MS
    if (!isLate) return
    // A removed replica ends a watch with the position that it had reached while the token was valid.
    const isOldPosition = message.next < secret.commitIndex && message.changes.start === message.changes.end
    check(isOldPosition, 'I11', () => `${server} still tells the watcher of a revoked token`)
  }
}

/** Returns keys that identify what a request or a reply is about. A request and its reply get the same keys. */
function namesIn(m: Message): string[] {
  switch (m.kind) {
    case 'requests':
    case 'replies':
      return range(`request ${m.clerkId}/`, m.firstRequestId, m.count)
    case 'skip':
      return range(`request ${m.clerkId}/`, m.from, m.to - m.from + 1)
    // All reads of one message share one key, because the server may answer them in several parts.
    case 'reads':
    case 'readReplies':
      return [`reads ${m.firstReadId}`]
    case 'register':
    case 'registered':
      return [`register ${m.nonce.join('.')}`]
    case 'refused':
      if (m.of === 'reads') return [`reads ${m.firstId}`]
      return m.of === 'register' ? [] : range(`request ${m.clerkId}/`, m.firstId, m.count)
    case 'watch':
    case 'changes':
    case 'watchEnd':
      return [`watch ${m.watchId}`]
    default:
      return 'requestId' in m ? [`question ${m.requestId}`] : []
  }
}

function range(what: string, first: number, count: number): string[] {
  return Array.from({ length: count }, (_, i) => what + (first + i))
}

function isDenial(m: Message): boolean {
  return m.kind === 'denied' || ((m.kind === 'refused' || m.kind === 'watchEnd') && m.reason === 'denied')
}

/**
 * Whether this denial is legitimate even though the token is valid. That is the case if the token lacks the scope or
 * key prefix for one particular query or operation.
 */
function isRight(m: Message): boolean {
  return m.kind === 'denied' ? m.why === 'scope' || m.why === 'prefix' : m.kind === 'refused' && m.expected > 0
}

/** Whether a reply neither accepts nor rejects the token. After such a reply, the client asks again. */
function revealsNothing(m: Message): boolean {
  switch (m.kind) {
    case 'refused':
    case 'watchEnd':
      return m.reason !== 'denied'
    case 'replies':
      return statusesIn(m).every((status) => status === REPLY_SKIPPED)
    case 'statusAnswer':
      return m.status.address === ''
    case 'config':
      return m.configuration === null
    case 'groupAnswer':
      return m.state === null
    case 'adminAnswer':
    case 'tokensAnswer':
      return m.result === null
    case 'timeAnswer':
      return m.range === null
    default:
      return false
  }
}

function statusesIn({ count, replies }: RepliesMessage): number[] {
  let at = replies.start
  return Array.from({ length: count }, () => {
    const status = replies.buffer[at]!
    at += 5 + readU32(replies.buffer, at + 1)
    return status
  })
}
