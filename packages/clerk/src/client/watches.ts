// Watches: every committed change of a topic once and in order, through failures of replicas, links
// and epochs. One replica serves all watches of a clerk. When it is lost, each watch goes on at
// another from where it was.
import {
  backoffMs,
  CompactedError,
  copyOf,
  MAX_TOPIC_BYTES,
  MAX_WATCH_WINDOW_BYTES,
  MAX_WATCHES_PER_CONNECTION,
  readChanges,
  WATCH_CREDIT_BYTES,
  WATCH_WINDOW_BYTES,
} from '@coppice/protocol'
import type {
  Change,
  ChangesMessage,
  Clock,
  CoppiceError,
  Index,
  Millis,
  Random,
  WatchEndMessage,
} from '@coppice/protocol'
import type { WatchFilter, WatchHandle, WatchHandler } from './api.js'
import { Avoided } from './routing/avoided.js'
import { refusedCall } from './calls/failures.js'
import type { Member, ReplicaLink } from './routing/members.js'
import { ReplicaChoice } from './routing/replica-choice.js'
import type { Moment } from './writes/moments.js'
import type { Routing } from './routing/routing.js'
import { type Told, WatchStart } from './watch-start.js'

const AVOID_BASE_MS = 10
/** Consumed bytes are told in portions of this part of the window, or of WATCH_CREDIT_BYTES. */
const CREDIT_PART = 1 / 4
const DENIED = 'the token does not allow this watch, or does not any more'
/** A watch that every member refused so often will not be served. */
const MAX_REFUSALS_PER_MEMBER = 3
/** A replica that does not answer is waited for so often twice as long as the one before. */
const MAX_SILENCE_DOUBLINGS = 3

export interface WatchesPorts {
  readonly clock: Clock
  readonly random: Random
  readonly routing: Routing
  readonly schedule: () => void
  readonly zone: string
  /** Without an answer for so long, another replica is asked. */
  readonly silenceMs: number
  /** This moment, in every session that writes. */
  readonly takeMoments: () => readonly Moment[]
  readonly releaseMoments: (moments: readonly Moment[]) => void
}

interface OpenWatch {
  /**
   * Another one each time that it is begun: what is still under way to an earlier one is not
   * mistaken.
   */
  id: number
  readonly filter: WatchFilter
  readonly handler: WatchHandler
  readonly windowBytes: number
  /** While its first index is not settled: only of a watch that begins now. */
  start: WatchStart | undefined
  /** Where it goes on at another replica; 0: from now on. Everything below was handed out, */
  next: Index
  /** and so many changes of entry `next` itself. */
  partial: number
  /** Changes of entry `next` that come again after it was begun anew. */
  skip: number
  /** Where it is served; undefined: it waits for a replica. */
  link: ReplicaLink | undefined
  /** Whose link that is, and since when it owes the first answer. */
  member: Member | undefined
  askedAt: Millis
  /** How often in a row a replica did not answer. */
  silences: number
  /** Bytes handed out and not consumed. */
  outstanding: number
  /** Consumed bytes that the replica was not told of. */
  consumed: number
  /** Refusals in a row for load. */
  refusals: number
}

export class Watches {
  readonly #ports: WatchesPorts
  readonly #avoided: Avoided
  readonly #choice: ReplicaChoice
  readonly #byId = new Map<number, OpenWatch>()
  readonly #waiting = new Set<OpenWatch>()
  /** Asked for, and not answered at all. */
  readonly #asked = new Set<OpenWatch>()
  /** Answered, and held until the first index is settled. */
  readonly #held = new Set<OpenWatch>()
  #nextId = 1
  #cancelRetry: (() => void) | undefined = undefined

  constructor(ports: WatchesPorts) {
    this.#ports = ports
    this.#avoided = new Avoided(ports.clock, ports.random)
    this.#choice = new ReplicaChoice(ports, this.#avoided)
  }

  /** None waits for anything but changes. */
  get idle(): boolean {
    return this.#waiting.size === 0 && this.#asked.size === 0 && this.#held.size === 0
  }
  get size(): number {
    return this.#byId.size
  }

  open(filter: WatchFilter, handler: WatchHandler): WatchHandle {
    const { topic } = filter
    if (topic.length > MAX_TOPIC_BYTES)
      throw refusedCall('TOO_LARGE', `a topic of ${topic.length} bytes is above the limit of ${MAX_TOPIC_BYTES}`)
    if (this.#byId.size >= MAX_WATCHES_PER_CONNECTION)
      throw refusedCall('OVERLOADED', `this clerk has ${MAX_WATCHES_PER_CONNECTION} watches already`)
    const watch: OpenWatch = {
      id: this.#nextId++,
      filter: { ...filter, topic: copyOf(topic) },
      handler,
      windowBytes: Math.min(filter.windowBytes ?? WATCH_WINDOW_BYTES, MAX_WATCH_WINDOW_BYTES),
      start: (filter.from ?? 0) > 0 ? undefined : new WatchStart(this.#ports.takeMoments()),
      next: filter.from ?? 0,
      partial: 0,
      skip: 0,
      link: undefined,
      member: undefined,
      askedAt: 0,
      silences: 0,
      outstanding: 0,
      consumed: 0,
      refusals: 0,
    }
    this.#byId.set(watch.id, watch)
    this.#waiting.add(watch)
    this.#ports.schedule()
    return { close: () => this.#close(watch), consumed: (bytes) => this.#onConsumed(watch, bytes) }
  }

  /** Begins what waits at a replica that can be asked. */
  flush(): void {
    for (const watch of this.#held) this.#maybeSettle(watch, watch.start!)
    if (this.#waiting.size === 0) return
    const member = this.#choice.replica()
    if (member?.link === undefined) return this.#maybeRetryLater()
    for (const watch of this.#waiting) this.#begin(watch, member, member.link)
    this.#waiting.clear()
  }

  /** A session was answered: that may settle where watches begin. */
  onOwnReplies(): void {
    if (this.#held.size > 0) this.#ports.schedule()
  }

  /** Who does not answer is passed over; a few times per silenceMs, unless this is idle. */
  tick(now: Millis): void {
    if (this.#held.size > 0) this.#ports.schedule()
    for (const watch of this.#asked) {
      const patienceMs = backoffMs(Math.min(watch.silences, MAX_SILENCE_DOUBLINGS), this.#ports.silenceMs)
      if (now - watch.askedAt < patienceMs) continue
      watch.silences++
      const { member } = watch
      this.#leave(watch)
      this.#wait(watch)
      if (member === undefined || this.#avoided.has(member.id)) continue
      this.#avoided.add(member.id, this.#ports.silenceMs)
      this.#ports.routing.onSilent(member, false)
    }
  }

  onChanges(member: Member, message: ChangesMessage): void {
    const watch = this.#served(member, message.watchId)
    if (watch === undefined) return
    this.#avoided.forgive(member.id)
    this.#asked.delete(watch)
    watch.refusals = 0
    watch.silences = 0
    const { buffer, start, end } = message.changes
    const changes = start === end ? [] : readChanges(buffer, start, end)
    const told = { changes, next: message.next, bytes: end - start }
    if (watch.start === undefined) return this.#tell(watch, told)
    watch.start.told.push(told)
    this.#held.add(watch)
    this.#maybeSettle(watch, watch.start)
  }

  onEnd(member: Member, message: WatchEndMessage): void {
    const watch = this.#served(member, message.watchId)
    if (watch === undefined) return
    const { reason, floor } = message
    if (reason === 'denied') return this.#end(watch, refusedCall('UNAUTHORIZED', DENIED))
    if (reason === 'compacted') return this.#end(watch, new CompactedError(watch.next, floor))
    if (reason === 'overloaded' && ++watch.refusals > this.#mostRefusals)
      return this.#end(watch, refusedCall('OVERLOADED', 'every replica has reached its limit of watches'))
    this.#avoided.add(member.id, AVOID_BASE_MS)
    // It may know of nobody else: there may be a newer configuration.
    if (reason === 'moved') this.#ports.routing.onSilent(member, false)
    this.#wait(watch)
  }

  /** Links have changed: who was served on one that is gone goes on elsewhere. */
  onChange(): void {
    for (const watch of this.#byId.values()) if (watch.link?.open === false) this.#wait(watch)
    if (this.#waiting.size > 0) this.#ports.schedule()
  }

  /** No replica will ever serve this client, or the clerk is closed. */
  endAll(error: () => CoppiceError): void {
    for (const watch of [...this.#byId.values()]) this.#end(watch, error())
  }

  close(): void {
    this.#cancelRetry?.()
    this.#cancelRetry = undefined
  }

  get #mostRefusals(): number {
    return MAX_REFUSALS_PER_MEMBER * (this.#ports.routing.configuration?.members.length ?? 1)
  }

  #served(member: Member, id: number): OpenWatch | undefined {
    const watch = this.#byId.get(id)
    return watch?.link !== undefined && watch.link === member.link ? watch : undefined
  }

  #begin(watch: OpenWatch, member: Member, link: ReplicaLink): void {
    const { stream, exact, topic } = watch.filter
    this.#byId.delete(watch.id)
    watch.id = this.#nextId++
    this.#byId.set(watch.id, watch)
    watch.link = link
    watch.member = member
    watch.askedAt = this.#ports.clock.now()
    watch.skip = watch.partial
    watch.consumed = 0
    const credit = Math.max(0, watch.windowBytes - watch.outstanding)
    // Without credit there may be nothing to hear.
    if (credit > 0) this.#asked.add(watch)
    link.send({ kind: 'watch', watchId: watch.id, stream, exact, topic, from: watch.next, credit })
  }

  /** Settles where a watch begins, as soon as that can be known. */
  #maybeSettle(watch: OpenWatch, start: WatchStart): void {
    const { own, latest } = start
    if (own === undefined || latest === undefined) return
    this.#forgetStart(watch)
    if (own < latest) {
      // The replica may have begun behind it.
      this.#leave(watch)
      watch.next = own
      this.#wait(watch)
      return
    }
    for (const told of start.told) if (this.#byId.has(watch.id)) this.#tell(watch, told)
  }

  #tell(watch: OpenWatch, { changes, next, bytes }: Told): void {
    if (changes.length === 0) {
      this.#advance(watch, next, 0)
      watch.handler.synced?.(next)
      return
    }
    const repeated = Math.min(watch.skip, countOf(changes, watch.next))
    watch.skip = next === watch.next ? watch.skip - repeated : 0
    const fresh = repeated === 0 ? changes : changes.slice(repeated)
    this.#advance(watch, next, countOf(fresh, next))
    const freshBytes = sizeOf(fresh)
    watch.outstanding += freshBytes
    watch.consumed += bytes - freshBytes
    if (fresh.length > 0) watch.handler.changes(fresh, next)
  }

  #advance(watch: OpenWatch, next: Index, ofNext: number): void {
    watch.partial = next === watch.next ? watch.partial + ofNext : ofNext
    watch.next = next
  }

  #onConsumed(watch: OpenWatch, bytes: number): void {
    const { link } = watch
    watch.outstanding = Math.max(0, watch.outstanding - bytes)
    watch.consumed += bytes
    if (
      watch.consumed < Math.min(watch.windowBytes * CREDIT_PART, WATCH_CREDIT_BYTES) ||
      link === undefined ||
      !this.#byId.has(watch.id)
    )
      return
    link.send({ kind: 'credit', watchId: watch.id, bytes: watch.consumed })
    watch.consumed = 0
  }

  #wait(watch: OpenWatch): void {
    watch.link = undefined
    watch.member = undefined
    this.#asked.delete(watch)
    this.#held.delete(watch)
    // Another replica begins at its own end of the log.
    if (watch.start !== undefined) watch.start.told = []
    this.#waiting.add(watch)
    this.#ports.schedule()
  }

  #close(watch: OpenWatch): void {
    if (this.#forget(watch)) this.#leave(watch)
  }

  /** Tells the replica that it need not serve it. */
  #leave(watch: OpenWatch): void {
    if (watch.link?.open === true) watch.link.send({ kind: 'unwatch', watchId: watch.id })
  }

  #forgetStart(watch: OpenWatch): void {
    if (watch.start === undefined) return
    this.#held.delete(watch)
    this.#ports.releaseMoments(watch.start.moments)
    watch.start = undefined
  }

  #end(watch: OpenWatch, error: CoppiceError): void {
    if (this.#forget(watch)) watch.handler.end(error)
  }

  #forget(watch: OpenWatch): boolean {
    this.#waiting.delete(watch)
    this.#asked.delete(watch)
    this.#forgetStart(watch)
    return this.#byId.delete(watch.id)
  }

  // What waits because replicas are avoided goes when the first of these may be asked again.
  #maybeRetryLater(): void {
    if (this.#cancelRetry !== undefined) return
    const waitMs = this.#avoided.untilNextMs()
    if (waitMs === Infinity) return
    this.#cancelRetry = this.#ports.clock.after(waitMs, () => {
      this.#cancelRetry = undefined
      this.#ports.schedule()
    })
  }
}

function countOf(changes: readonly Change[], index: Index): number {
  let count = 0
  for (const change of changes) if (change.index === index) count++
  return count
}

function sizeOf(changes: readonly Change[]): number {
  let bytes = 0
  for (const { size } of changes) bytes += size
  return bytes
}
