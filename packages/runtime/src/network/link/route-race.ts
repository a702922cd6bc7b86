// Opens a link over the first route that reaches the target. The next route is tried when the earlier ones have failed,
// and also when they are slow, because a firewall that drops packets causes no error.
import { clearTimeout, monotonicMs, setImmediate, setTimeout, type Timer } from '../../process/time/timers.ts'
import type { Dial } from './channel.ts'
import { queueDial } from './dial-queue.ts'
import type { Hello, Refusal } from './hello.ts'
import { Link, type LinkOwner } from './link.ts'
import { keyOfRoute, type Route, type Routes, type Target } from './routes.ts'

const STAGGER_MS = 300
/**
 * The first route gets twice as long as the client's last connection took, up to this many ms. Servers are slow whenever a
 * whole fleet connects, and further attempts would make them slower.
 */
const MAX_FIRST_STAGGER_MS = 1_000

interface Failure {
  readonly route: Route
  readonly reason: string
  readonly refusal: Refusal | undefined
}

export interface RaceOptions {
  readonly target: Target
  readonly routes: Routes
  readonly dial: Dial
  /** If set, only this route is tried. By default, all routes that `routes` offers are tried. */
  readonly only?: Route
  /** Receives the events of the winning link, or `onFailed` if no route leads to the target. */
  readonly owner: Omit<LinkOwner, 'onOpen'> & {
    onOpen(link: Link, route: Route): void
    onFailed(reason: string, refusal: Refusal | undefined): void
  }
}

export class RouteRace {
  readonly #options: RaceOptions
  readonly #tried = new Set<string>()
  readonly #running = new Set<Link>()
  readonly #failures: Failure[] = []
  #timer: Timer | undefined
  #isOver = false
  readonly #leaveQueue: () => void

  constructor(options: RaceOptions) {
    this.#options = options
    this.#leaveQueue = queueDial(this.#advance)
  }

  /** Whether a route waits behind other connections of this process. */
  get isQueued(): boolean {
    return !this.#isOver && (this.#tried.size === 0 || [...this.#running].some((link) => link.isQueued))
  }

  /** Closes all connection attempts that are still in progress. A link that has already opened is not affected. */
  cancel(): void {
    this.#isOver = true
    this.#leaveQueue()
    clearTimeout(this.#timer)
    for (const link of this.#running) link.close('closed by this client')
  }

  readonly #advance = (): void => {
    if (this.#isOver) return
    clearTimeout(this.#timer)
    const { target, routes, only } = this.#options
    const batch = only === undefined ? routes.next(target, this.#tried) : this.#tried.size === 0 ? [only] : []
    const isFirst = this.#tried.size === 0
    const staggerMs = Math.max(STAGGER_MS, isFirst ? Math.min(2 * routes.lastOpenMs, MAX_FIRST_STAGGER_MS) : 0)
    for (const route of batch) this.#try(route)
    if (this.#running.size > 0) this.#timer = batch.length > 0 ? setTimeout(this.#onSlow, staggerMs) : undefined
    // Continue asynchronously, because the owner sets its callbacks only after the constructor has returned.
    else if (batch.length > 0) setImmediate(this.#advance)
    else if (isFirst) setImmediate(() => this.#fail())
    else this.#fail()
  }

  readonly #onSlow = (): void => {
    if (this.isQueued) this.#timer = setTimeout(this.#onSlow, STAGGER_MS)
    else this.#advance()
  }

  #try(route: Route): void {
    const { target, routes, dial, owner } = this.#options
    this.#tried.add(keyOfRoute(route))
    const beganAt = monotonicMs()
    let hasWon = false
    const attempt: LinkOwner = {
      ...owner,
      isRelayed: route.kind === 'relay',
      refuse: (theirs) => (routes.leadsTo(target, route, theirs) ? owner.refuse(theirs) : this.#other(route, theirs)),
      onOpen: (link) => {
        hasWon = true
        this.#running.delete(link)
        this.cancel()
        routes.lastOpenMs = monotonicMs() - beganAt
        routes.onOpen(target, route)
        owner.onOpen(link, route)
      },
      onClose: (link, reason, refusal) => {
        if (hasWon) return owner.onClose(link, reason, refusal)
        this.#running.delete(link)
        routes.lastOpenMs = 0
        if (this.#isOver) return
        if (refusal === undefined) routes.onUnreachable(target, route)
        this.#failures.push({ route, reason, refusal })
        if (this.#running.size === 0 || this.#timer === undefined) this.#advance()
      },
    }
    try {
      this.#running.add(
        new Link(route.path === '/' ? dial(route.address) : dial(route.address, route.path), true, attempt),
      )
    } catch (error) {
      // The address is not valid.
      this.#failures.push({ route, reason: `${route.address}: ${(error as Error).message}`, refusal: undefined })
    }
  }

  #other(route: Route, theirs: Hello): Refusal {
    const { role, id } = this.#options.target
    const what =
      theirs.role === role
        ? `${theirs.id}, not ${id ?? 'the expected server'}`
        : `a ${theirs.role} server, not a ${role} server`
    return { code: 'WRONG_SERVER', reason: `${route.address} is ${what}` }
  }

  #fail(): void {
    if (this.#isOver) return
    this.#isOver = true
    const { target, routes, owner } = this.#options
    // If the target was last reached by an indirect route, ignore failures of the direct route. On the client's
    // network, the advertised address may then belong to an unrelated server, such as one of a local cluster. A refusal
    // by that server says nothing about the target.
    const isDetoured = routes.isDetoured(target)
    const failures = this.#failures.filter(({ route }) => !isDetoured || route.kind !== 'direct')
    const refused = failures.find(
      ({ route, refusal }) =>
        refusal !== undefined && refusal.code !== 'WRONG_SERVER' && (isDetoured || route.kind !== 'entry'),
    )
    const failure = refused ?? failures.find(({ route }) => route.kind === 'direct') ?? failures.at(-1)
    owner.onFailed(failure?.reason ?? 'no address of the URL can be reached', failure?.refusal)
  }
}
