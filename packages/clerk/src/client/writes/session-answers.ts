// The receiving half of a session (PROTOCOL 6). It handles replies, registration, rejections, timeouts and expiry.
import { backoffMs, DecodeError, readU32, REPLY_FORGOTTEN, REPLY_OK, REPLY_SKIPPED } from '@coppice/protocol'
import type {
  ErrorCode,
  Millis,
  RefusalReason,
  RefusedMessage,
  RegisteredMessage,
  RepliesMessage,
  RequestId,
} from '@coppice/protocol'
import type { Call, CallQueue } from '../calls/call.ts'
import { failure } from '../calls/failures.ts'
import type { Resolution } from '../api.ts'
import type { Member } from '../routing/members.ts'
import { copyOut } from '../calls/run-builder.ts'
import { sessionTimeOf, type Contact } from './contact.ts'
import type { Markers } from './markers.ts'
import type { Registration } from './registration.ts'
import type { RequestWindow } from './window.ts'
import type { Sender } from './sender.ts'
import type { SessionParts, SessionPorts } from './parts.ts'

const OVERLOAD_BASE_MS = 5
const OVERLOAD_MAX_MS = 500
const BULK_OVERLOAD_FACTOR = 4
/** The minimum interval between two retransmissions that start at the same missing request, in ms. */
const RESEND_GAP_MS = 50
/** PROTOCOL 6: a clerk that is out of contact for this fraction of the TTL treats its session as expired. */
const CONTACT_PART = 0.8
/** The number of consecutive timeouts after which a link is restarted. */
const SMALL_TIMEOUT = 3
const BULK_TIMEOUT = 4

export class SessionAnswers {
  readonly #ports: SessionPorts
  readonly #queue: CallQueue
  readonly #window: RequestWindow
  readonly #markers: Markers
  readonly #registration: Registration
  readonly #contact: Contact
  readonly #sender: Sender
  #overloads = 0
  #queuedBytes = 0
  #resentFrom: RequestId = 0
  #resentAt: Millis = -Infinity
  #cancelRecheck: (() => void) | undefined = undefined

  constructor({ ports, queue, window, markers, registration, contact }: SessionParts, sender: Sender) {
    this.#ports = ports
    this.#queue = queue
    this.#window = window
    this.#markers = markers
    this.#registration = registration
    this.#contact = contact
    this.#sender = sender
  }

  onRegistered(member: Member, message: RegisteredMessage): void {
    if (!this.#registration.accept(message)) return
    this.#progress(member)
    this.#ports.schedule()
  }

  onReplies(member: Member, message: RepliesMessage): void {
    const { replies } = message
    this.#progress(member)
    const { buffer, end } = replies
    let at = replies.start
    for (let i = 0; i < message.count; i++) {
      if (at + 5 > end) throw new DecodeError('a reply is truncated')
      const status = buffer[at]!
      const start = at + 5
      at = start + readU32(buffer, at + 1)
      if (at > end) throw new DecodeError('a reply is truncated')
      const call = this.#window.get(message.firstRequestId + i)
      // Ignore a duplicate reply.
      if (call !== undefined) this.#complete(call, status, buffer, start, at)
    }
    if (at !== end) throw new DecodeError(`a reply has ${end - at} unexpected trailing bytes`)
    if (this.#markers.any) this.#markers.onReplies(message)
    this.#registration.confirm()
  }

  onRefused(member: Member, message: RefusedMessage): void {
    // Ignore a rejection from an earlier link, whose requests have been retransmitted elsewhere.
    if (!this.#sender.uses(member.link)) return
    if (message.of === 'register') {
      if (!this.#registration.asked) return
      this.#registration.forgetQuestion()
    }
    this.#contact.onRefusal(message.reason, message.message, this.#ports.clock.now())
    switch (message.reason) {
      case 'moved':
      case 'behind':
        this.#sender.rewind(0)
        this.#registration.doubt()
        this.#ports.routing.onNotPrimary(member, message.primary)
        return
      case 'outOfOrder':
        this.#onOutOfOrder(member, message)
        return
      case 'sessionExpired':
        this.#expire(this.#neverExecutedFrom(message), 'the cluster has removed this client session')
        return
      case 'overloaded':
      case 'window':
      case 'retry':
        this.#onOverloaded(message)
        return
      case 'wait':
        this.#sender.awaitAnswersBelow(message.expected)
        this.#sender.rewind(message.firstId)
        return
      case 'stale':
        this.#onStale(message)
        return
      case 'invalid':
      case 'unsupported':
      case 'tooLarge':
        this.#onInvalid(message)
        return
      case 'denied':
        this.#onDenied(message)
        return
      case 'noSpace':
        this.#onNoSpace(message)
        return
    }
  }

  /** Detects timeouts and the expiry of the session. Called a few times per silenceMs. */
  tick(now: Millis): void {
    const { routing, schedule } = this.#ports
    const ttlMs = routing.configuration?.params.clerkTtlMs ?? Infinity
    const owes = this.#registration.clerkId !== 0 && this.#window.size > 0
    if (owes && sessionTimeOf(this.#ports.clock) - this.#contact.provenAt > ttlMs * CONTACT_PART) {
      this.#expire(
        Infinity,
        'the client was out of contact for so long that the cluster may have removed its client session',
      )
      return
    }
    const member = routing.primary()
    if (member === undefined || !this.#sender.owedBy(member.link)) return
    const queuedBytes = member.link?.queuedBytes ?? 0
    if (queuedBytes !== this.#queuedBytes) {
      // The upload of a large operation counts as progress.
      this.#queuedBytes = queuedBytes
      this.#contact.moved(now)
      return
    }
    if (member.arrivingAt === now) return this.#onArriving(member, now)
    const silences = this.#contact.silence(now)
    if (silences === 0) return this.#contact.isSuspicious(now) ? routing.askMembers(member) : undefined
    this.#registration.forgetQuestion()
    // Retransmit on the same link first, waiting longer for large requests, and restart the link only after several
    // timeouts. The link is not restarted sooner because the transport has its own, faster detection of a dead peer.
    const bulk = this.#window.liveLarge > 0
    const patience = bulk ? BULK_TIMEOUT : SMALL_TIMEOUT
    this.#sender.restartWindow()
    if (!bulk || silences % patience === patience - 1) this.#sender.rewind(0)
    routing.onSilent(member, silences % patience === 0)
    schedule()
  }

  close(): void {
    this.#cancelRecheck?.()
    this.#cancelRecheck = undefined
  }

  // The link is alive, so it is never restarted here. The reply to a duplicate cannot overtake the first one (rule O1).
  #onArriving(member: Member, now: Millis): void {
    const { firstIncomplete, liveBytes } = this.#window
    const pendingBytes = this.#sender.hasSent(firstIncomplete) ? liveBytes : 0
    if (!this.#contact.postpone(now, member.receivedBytes, pendingBytes)) return
    this.#registration.forgetQuestion()
    this.#sender.restartWindow()
    this.#sender.rewind(0)
  }

  #progress(member: Member): void {
    this.#contact.onAnswer(this.#ports.clock.now(), sessionTimeOf(this.#ports.clock))
    this.#overloads = 0
    this.#ports.routing.onProgress(member)
  }

  #complete(call: Call, status: number, buffer: Uint8Array, start: number, end: number): void {
    const { calls, outcomes } = this.#ports
    const abandoned = call.settled
    // Reject a malformed status before any state is changed.
    const outcome = outcomeOf(status)
    this.#window.complete(call)
    if (status === REPLY_OK) {
      const reply = abandoned || call.waiters !== undefined ? copyOut(buffer, start, end) : undefined
      if (!abandoned) calls.answer(call, buffer, start, end)
      if (reply === undefined) return
      const result: Resolution = call.hasNoEffect?.(reply) ? { outcome: 'not-applied' } : { outcome: 'applied', reply }
      outcomes.settle(this.#registration.clerkId, call, result, abandoned)
      return
    }
    const resolution: Resolution = { outcome }
    if (!abandoned) {
      const [code, message] = whyNoReply(call, outcome)
      const details = { outcome, epoch: this.#epoch, clerkId: this.#registration.clerkId }
      calls.fail(call, failure(call, code, message, details))
    }
    outcomes.settle(this.#registration.clerkId, call, resolution, abandoned)
  }

  // Handles an `outOfOrder` rejection, which means that the primary is missing an earlier request.
  #onOutOfOrder(member: Member, message: RefusedMessage): void {
    const { expected } = message
    if (expected < this.#window.firstIncomplete) {
      // The replica expects a request that was answered long ago, so the replica's log must be lagging.
      this.#sender.rewind(0)
      this.#ports.routing.onNotPrimary(member, message.primary)
      return
    }
    // A retransmission of the expected request is already scheduled, so there is nothing to do.
    if (!this.#sender.hasSent(expected)) return
    const now = this.#ports.clock.now()
    if (expected !== this.#resentFrom || now - this.#resentAt >= RESEND_GAP_MS) {
      this.#resentFrom = expected
      this.#resentAt = now
      this.#sender.rewind(expected)
      return
    }
    // The rejection probably refers to a frame that was sent before the retransmission. Check again a little later, and
    // retransmit only if the expected request is still unanswered.
    this.#cancelRecheck ??= this.#ports.clock.after(RESEND_GAP_MS, () => {
      this.#cancelRecheck = undefined
      if (this.#window.get(expected) !== undefined) this.#sender.rewind(expected)
    })
  }

  #onOverloaded(message: RefusedMessage): void {
    const { random } = this.#ports
    // Back off longer for large requests, which are expensive for the primary even to reject.
    const factor = this.#window.liveLarge > 0 ? BULK_OVERLOAD_FACTOR : 1
    this.#sender.pause(backoffMs(this.#overloads++, factor * OVERLOAD_BASE_MS, factor * OVERLOAD_MAX_MS, random))
    this.#sender.restartWindow()
    this.#sender.rewind(message.of === 'register' ? 0 : message.firstId)
  }

  // Returns the id of the first rejected request that was transmitted only once. Neither that request nor any later one
  // can have been executed.
  #neverExecutedFrom(message: RefusedMessage): RequestId {
    const window = this.#window
    const end = message.firstId + message.count
    for (let id = message.firstId; id < end; id++) if (window.get(id)?.attempts === 1) return id
    return Infinity
  }

  // Handles a `stale` rejection. The cluster considers these requests complete because this clerk reported them as
  // complete. If one of them is still pending here, the clerk has an internal error.
  #onStale(message: RefusedMessage): void {
    for (let id = message.firstId; id < message.firstId + message.count; id++) {
      const call = this.#window.get(id)
      if (call === undefined) continue
      this.#failWithOutcome(call, 'unknown', 'INTERNAL', 'the cluster has already discarded the reply to this request')
    }
  }

  // Fails a request whose operation can never enter the log. The clerk sends a Skip (a placeholder for the request's
  // id) instead, and retransmits the later requests.
  #onInvalid(message: RefusedMessage): void {
    const call = this.#window.get(message.firstId)
    if (call !== undefined && !call.settled) {
      this.#window.abandon(call)
      const code = codeOf(message.reason)
      const { clerkId } = this.#registration
      const unsupported = message.reason === 'unsupported'
      const details = { outcome: 'not-applied' as const, epoch: this.#epoch, clerkId, unsupported }
      this.#ports.calls.fail(call, failure(call, code, message.message, details))
    }
    this.#contact.forgetRefusal()
    this.#sender.rewind(message.firstId)
  }

  // Handles requests that were rejected because the group has no free space. For each of them, the clerk sends a Skip,
  // which cancels the request's id.
  #onNoSpace(message: RefusedMessage): void {
    for (let id = message.firstId; id < message.firstId + message.count; id++) {
      const call = this.#window.get(id)
      if (call !== undefined) call.noSpace = message.message
    }
    this.#contact.forgetRefusal()
    this.#sender.rewind(message.firstId)
  }

  // Handles a denial (PROTOCOL 10). Either the token does not allow this operation, or the token is not valid at all.
  // With an invalid token the server rejects every retry and every Skip (cancellation), so this session is ended and
  // the next call starts a new one.
  #onDenied(message: RefusedMessage): void {
    if (message.of === 'requests' && message.expected === message.firstId) return this.#onInvalid(message)
    this.#expire(
      message.of === 'requests' ? this.#neverExecutedFrom(message) : Infinity,
      message.message,
      'UNAUTHORIZED',
    )
    for (let call = this.#queue.shift(); call !== undefined; call = this.#queue.shift())
      this.#ports.calls.fail(
        call,
        failure(call, 'UNAUTHORIZED', message.message, { outcome: 'not-applied', epoch: this.#epoch }),
      )
    this.#ports.onTokenDenied(message.message)
  }

  /**
   * Ends the session and fails its pending requests, which are never sent again. A request is reported as not applied
   * if it was never sent, or if it was sent only once and its id is at least `neverFrom`.
   */
  #expire(neverFrom: RequestId, why: string, code: ErrorCode = 'SESSION_EXPIRED'): void {
    const { clerkId } = this.#registration
    const { calls, outcomes } = this.#ports
    for (const call of this.#sender.renew()) {
      const never = call.attempts === 0 || (call.id >= neverFrom && call.attempts === 1)
      const outcome = never ? 'not-applied' : 'unknown'
      const abandoned = call.settled
      calls.fail(call, failure(call, code, why, { outcome, epoch: this.#epoch, clerkId }))
      outcomes.settle(clerkId, call, { outcome }, abandoned)
    }
  }

  #failWithOutcome(call: Call, outcome: 'unknown', code: 'INTERNAL', why: string): void {
    const abandoned = call.settled
    this.#window.complete(call)
    const details = { outcome, epoch: this.#epoch, clerkId: this.#registration.clerkId }
    this.#ports.calls.fail(call, failure(call, code, why, details))
    this.#ports.outcomes.settle(this.#registration.clerkId, call, { outcome }, abandoned)
  }

  get #epoch(): number | undefined {
    return this.#ports.routing.configuration?.epoch
  }
}

/** The error code for an operation that can never enter the log. */
function codeOf(reason: RefusalReason): ErrorCode {
  return reason === 'denied' ? 'UNAUTHORIZED' : reason === 'tooLarge' ? 'TOO_LARGE' : 'INVALID_ARGUMENT'
}

/** The error code and message for a pending call that completed without a reply. */
function whyNoReply({ noSpace }: Call, outcome: 'applied' | 'not-applied'): [ErrorCode, string] {
  if (outcome === 'applied')
    return ['TOO_LARGE', 'the operation was applied, but its reply was too large to be kept for a retry']
  if (noSpace !== '') return ['NO_SPACE', noSpace]
  return ['UNAUTHORIZED', 'the operation was not applied: the access token expired or was revoked before it ran']
}

function outcomeOf(status: number): 'applied' | 'not-applied' {
  if (status === REPLY_OK || status === REPLY_FORGOTTEN) return 'applied'
  if (status === REPLY_SKIPPED) return 'not-applied'
  throw new DecodeError(`unknown reply status ${status}`)
}
