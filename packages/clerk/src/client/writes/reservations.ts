// Keeps the order of a connection's writes while some of them must read before they are sent (PROTOCOL 6, rule O4).
// Such a write reserves its place. While any reservation is open, every ordered write passes through here:
//
// - It is sent after the earlier writes that use one of its keys have ended, because those may have to be repeated.
// - It is sent after all other earlier writes have been sent. Reservations on different keys thus read concurrently, and
//   share their round trips.
import type { KeysOf, Reservation, UsedKeys } from '../api.ts'
import { observeEnd, type Call } from '../calls/call.ts'
import type { Session } from './session.ts'

/**
 * A reservation that waits for an earlier write of its keys delays all later writes by a round trip. With more of them,
 * a burst could time out, so only the order for each key is kept.
 */
const MAX_DEPENDENT = 100

type Event = Promise<unknown>
const PAST: Event = Promise.resolve()

/** The unfinished writes that use one key. */
interface KeyUsers {
  /** The end of those that write it, if there are any. */
  readonly writers: Event | undefined
  readonly all: Event
}

interface Place {
  /** The ends of the earlier writes that conflict with this one. */
  readonly conflicts: readonly Event[]
  /** Submits a request when it is this write's turn, unless its caller has given up by then. */
  send(call: Call): Event
  end(): void
}

export class Reservations {
  readonly #session: Session
  #keysOf: KeysOf = () => undefined
  /** The number of writes that have a place and have not ended. */
  #open = 0
  /** The number of open reservations that had a conflict when they were made. */
  #dependent = 0
  readonly #users = new Map<string, KeyUsers>()
  readonly #places = new WeakMap<Reservation, Place>()
  #allSent = PAST
  #allEnded = PAST
  /** The end of the newest write whose keys are unknown. */
  #keylessEnded = PAST
  /** The ends of the calls that reservations wait for. */
  readonly #answered = new WeakMap<Call, Event>()

  constructor(ordered: Session) {
    this.#session = ordered
  }

  get any(): boolean {
    return this.#open > 0
  }

  reserve(operation: Uint8Array, keysOf: KeysOf): Reservation {
    this.#keysOf = keysOf
    const place = this.#enter(keysOf(operation))
    const weight = place.conflicts.length > 0 ? 1 : 0
    this.#dependent += weight
    const reservation = {
      readable: allOf(...place.conflicts).then(() => this.#sessionAnswered()),
      end: () => {
        this.#dependent -= weight
        place.end()
      },
    }
    this.#places.set(reservation, place)
    return reservation
  }

  /** Submits an ordered request. A write without a reservation ends here once the session, which keeps its order, has it. */
  submit(call: Call, reservation: Reservation | undefined): void {
    if (reservation !== undefined) return void this.#places.get(reservation)!.send(call)
    const place = this.#enter(this.#keysOf(call.buffer.subarray(call.start, call.end)))
    void place.send(call).then(place.end)
  }

  #enter(keys: UsedKeys | undefined): Place {
    const [sent, onSent] = newEvent()
    const [left, onLeft] = newEvent()
    const conflicts = keys === undefined ? [this.#allEnded] : this.#conflictsOf(keys)
    // A write that gives up early must not let later ones overtake those that it was waiting for.
    const ended = allOf(...conflicts, left)
    const turn = allOf(...conflicts, this.#keylessEnded, this.#dependent > MAX_DEPENDENT ? PAST : this.#allSent)
    this.#open++
    this.#allSent = allOf(this.#allSent, sent)
    this.#allEnded = allOf(this.#allEnded, ended)
    if (keys === undefined) this.#keylessEnded = ended
    else this.#use(keys, ended)
    return {
      conflicts,
      send: async (call) => {
        this.#session.defer(call)
        await turn
        if (this.#session.takeDeferred(call)) this.#session.submit(call)
        onSent()
      },
      end: () => {
        this.#open--
        onSent()
        onLeft()
      },
    }
  }

  #conflictsOf({ read, written }: UsedKeys): Event[] {
    const events = [
      ...read.map((key) => this.#users.get(key)?.writers),
      ...written.map((key) => this.#users.get(key)?.all),
    ]
    return [...new Set(events)].filter((event) => event !== undefined)
  }

  #use({ read, written }: UsedKeys, ended: Event): void {
    const note = (key: string, users: KeyUsers): void => {
      this.#users.set(key, users)
      void users.all.then(() => this.#users.get(key) === users && this.#users.delete(key))
    }
    for (const key of read) {
      const earlier = this.#users.get(key)
      note(key, { writers: earlier?.writers, all: allOf(earlier?.all ?? PAST, ended) })
    }
    for (const key of written) note(key, { writers: ended, all: ended })
  }

  /** The session executes its calls in order, so a read sees all of them once the newest has been answered. */
  #sessionAnswered(): Event {
    const call = this.#session.newest
    if (call === undefined || call.settled) return PAST
    if (!this.#answered.has(call)) {
      const [answered, onAnswered] = newEvent()
      observeEnd(call, () => onAnswered())
      this.#answered.set(call, answered)
    }
    return this.#answered.get(call)!
  }
}

function newEvent(): [Event, () => void] {
  const { promise, resolve } = Promise.withResolvers<void>()
  return [promise, resolve]
}

/** The result has no value, so that a long chain of events retains no memory. */
const allOf = (...events: Event[]): Event => Promise.all(events).then(() => undefined)
