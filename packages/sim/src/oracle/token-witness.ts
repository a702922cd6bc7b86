// Checks how servers treat access tokens (I11). No server may accept a request that reaches it after the token's
// revocation has returned, whatever the server's role and whether or not it has learned of the revocation. No request
// with a valid token may be rejected.
import { readU32, REPLY_SKIPPED } from '@coppice/protocol'
import type { ConnectionId, Message, Millis, NodeId, RepliesMessage } from '@coppice/protocol'
import { check } from '../kernel/violation.js'

/**
 * The validity of a secret: `good` if it is valid, `over` if it has been revoked, and `open` while its owner cannot
 * know.
 */
export type Worth = 'open' | 'good' | 'over'

/**
 * A round of pings that started before a revocation returned may authorize a reply that is sent up to this many ms
 * later.
 */
const ROUND_MS = 300

interface Secret {
  worth: Worth
  /** The time since which this validity applies. */
  at: Millis
}

export class TokenWitness {
  readonly #now: () => Millis
  readonly #secretByHash = new Map<string, Secret>()
  /** For each connection and request, the validity of the secret when the request first arrived. */
  readonly #worthThen = new Map<string, Worth>()
  /** The number of requests that were rejected because their token was revoked. */
  refusals = 0

  constructor(now: () => Millis) {
    this.#now = now
  }

  /** Records that the owner of a secret has learned the secret's validity, or has started to change it. */
  is(hash: string, worth: Worth): void {
    this.#secretByHash.set(hash, { worth, at: this.#now() })
  }

  /** A server receives a message from a client that presents this secret. */
  heard(connection: ConnectionId, hash: string, message: Message): void {
    const worth = this.#secretByHash.get(hash)?.worth ?? 'open'
    for (const name of namesIn(message)) {
      const key = `${connection} ${name}`
      if (!this.#worthThen.has(key)) this.#worthThen.set(key, worth)
    }
  }

  /** A server sends a reply or a notification to that client. */
  said(server: NodeId, connection: ConnectionId, hash: string, message: Message): void {
    const secret = this.#secretByHash.get(hash)
    if (secret === undefined || saysNothing(message)) return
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
    check(!isLate, 'I11', () => `${server} still tells the watcher of a revoked token`)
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
    // The whole frame has one name, because it may be answered in parts.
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
 * Whether this message is a legitimate denial for a valid token: the denial of one query, or of one operation among
 * several, that the token does not allow.
 */
function isRight(m: Message): boolean {
  return m.kind === 'denied' ? m.why === 'scope' || m.why === 'prefix' : m.kind === 'refused' && m.expected > 0
}

/** Recognizes a reply that neither accepts nor rejects, after which the client asks again. */
function saysNothing(m: Message): boolean {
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
