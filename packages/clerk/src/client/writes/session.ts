// One client session of a clerk (PROTOCOL 6). It takes calls and messages, and sends at the end of each turn. sender.ts
// decides what is sent and in which order; session-answers.ts interprets the responses.
import { CLERK_WINDOW, assert } from '@coppice/protocol'
import type {
  ClerkId,
  Millis,
  Outcome,
  RefusedMessage,
  RegisteredMessage,
  RepliesMessage,
  RequestId,
} from '@coppice/protocol'
import type { WritePause } from '../api.ts'
import { type Call, type CallOwner, CallQueue } from '../calls/call.ts'
import { LoadShedder } from '../calls/load-shedder.ts'
import { Contact } from './contact.ts'
import type { Member } from '../routing/members.ts'
import type { SessionLimits, SessionPorts } from './parts.ts'
import { Markers } from './markers.ts'
import { Registration } from './registration.ts'
import { RequestWindow } from './window.ts'
import { Sender } from './sender.ts'
import { SessionAnswers } from './session-answers.ts'

export class Session implements CallOwner {
  readonly #ports: SessionPorts
  readonly #shedder: LoadShedder
  readonly #queue = new CallQueue()
  /** The calls that wait for a reservation (reservations.ts), and are not yet in `#queue`. */
  readonly #deferred = new CallQueue()
  readonly #window = new RequestWindow()
  readonly markers = new Markers(this.#window)
  readonly #registration: Registration
  readonly #contact: Contact
  readonly #sender: Sender
  readonly #answers: SessionAnswers

  constructor(ports: SessionPorts, limits: SessionLimits) {
    assert(limits.maxInFlight <= CLERK_WINDOW, 'a window holds all requests in flight')
    this.#ports = ports
    this.#shedder = new LoadShedder([this.#queue], ports.shed)
    const registration = new Registration(ports.random)
    const contact = new Contact(limits.silenceMs)
    const parts = {
      ports,
      limits,
      queue: this.#queue,
      window: this.#window,
      markers: this.markers,
      registration,
      contact,
    }
    this.#registration = registration
    this.#contact = contact
    this.#sender = new Sender(parts, this.#shedder)
    this.#answers = new SessionAnswers(parts, this.#sender)
  }

  /** The id of the client session, or 0 until the cluster has assigned an id. */
  get clerkId(): ClerkId {
    return this.#registration.clerkId
  }

  /** The number of calls that are waiting to be sent and have no request id yet. */
  get queued(): number {
    return this.#queue.size + this.#deferred.size
  }

  /** The number of requests that have an id and whose outcome is not known. */
  get incomplete(): number {
    return this.#window.size
  }

  /** Whether no request is queued or incomplete. */
  get idle(): boolean {
    return this.#queue.size === 0 && this.#window.size === 0
  }

  /** Whether a new call would wait neither for other calls nor for the end of a pause or a backoff. */
  get sendsAtOnce(): boolean {
    return this.idle && !this.paused && !this.#sender.isBackingOff
  }

  get paused(): boolean {
    return this.#sender.holds > 0
  }

  /**
   * Stops sending requests until `resume` is called on the result. Skips (cancellations of abandoned requests) are
   * still sent.
   */
  pause(): WritePause {
    this.#sender.holds++
    return {
      waiting: (limit) => this.#sender.unsent(limit),
      resume: () => {
        this.#sender.holds--
        this.#ports.schedule()
      },
    }
  }

  /** The call that the session executes last, unless it has been answered. */
  get newest(): Call | undefined {
    return this.#queue.tail ?? this.#window.get(this.#window.nextId - 1)
  }

  /** The request with this id, while its outcome is not known. */
  find(id: RequestId): Call | undefined {
    return this.#window.get(id)
  }

  /** A renewal is no excess load: a holder has one at a time, and must repeat it if it is shed. */
  submit(call: Call, isRenewal = false): void {
    if (!isRenewal) this.#shedder.calls++
    this.#queue.push(call)
    this.#ports.schedule()
  }

  /** Takes a call that must not be sent before `takeDeferred`. */
  defer(call: Call): void {
    this.#deferred.push(call)
  }

  /** Returns false if the call has been withdrawn meanwhile. Otherwise, the caller must submit it. */
  takeDeferred(call: Call): boolean {
    if (call.queue !== this.#deferred) return false
    this.#deferred.remove(call)
    return true
  }

  withdraw(call: Call): Outcome {
    if (call.queue !== undefined) {
      call.queue.remove(call)
      return 'not-applied'
    }
    this.#window.abandon(call)
    this.#sender.skip(call.id)
    // The outcome is unknown even if a transmission was rejected, because the network may still deliver a duplicate.
    // Only a request that was never sent is certain not to be applied.
    return call.attempts === 0 ? 'not-applied' : 'unknown'
  }

  lastFailure(): string {
    const { lastRefusal } = this.#contact
    return lastRefusal === '' ? '' : `the primary refused: ${lastRefusal}`
  }

  get overloaded(): boolean {
    return this.#contact.overloaded
  }

  /** Sends all that may be sent now. */
  flush(): void {
    if (this.idle) return
    const now = this.#ports.clock.now()
    this.#shedder.shed(now)
    if (!this.idle) this.#sender.flush(now)
  }

  onRegistered(member: Member, message: RegisteredMessage): void {
    this.#answers.onRegistered(member, message)
  }

  onReplies(member: Member, message: RepliesMessage): void {
    this.#shedder.answers += message.count
    this.#answers.onReplies(member, message)
    this.#sender.onAnswered(message.firstRequestId + message.count - 1)
  }

  onRefused(member: Member, message: RefusedMessage): void {
    this.#answers.onRefused(member, message)
  }

  /** To be called a few times per silenceMs. */
  tick(now: Millis): void {
    this.#shedder.tick(now)
    this.#answers.tick(now)
  }

  close(): void {
    this.#sender.close()
    this.#answers.close()
  }
}
