// Decides how a client reaches a server whose advertised address may not be reachable from the client's network
// (docs/internals/design/addresses.md). The routes are, in order of preference:
// 1. the advertised address, or the address to which it is mapped;
// 2. an address from the client's URL (called an entry) that leads to the same server;
// 3. a relay by any server in the client's URL.
import { ANY_SERVER, type NodeId } from '@coppice/protocol'
import { ANY_CONFIG_SERVER, relayPath } from '../http/relay-path.ts'
import { monotonicMs } from '../../process/time/timers.ts'
import type { Hello } from './hello.ts'

/**
 * If a server that was reached directly stops answering, it is probably restarting. Other routes are therefore tried
 * only after this many ms, and only this long after a failure. A quiet client does not dial again to learn of the
 * server's return, and a fleet that took old failures for current ones would overload the relays when it next moves.
 */
const DIRECT_GRACE_MS = 3_000
/** Failures that are further apart than this are separate outages. The longest handshake takes 10 s. */
const SAME_OUTAGE_MS = 15_000
/** An address from the client's URL that could not be reached is not used for indirect routes for this many ms. */
const ENTRY_BACKOFF_MS = 1_000

/** The addresses that a client knows apart from those that servers advertise. */
export interface RoutesOptions {
  /** The addresses of the client's URL. */
  readonly entries: readonly string[]
  /** Maps an advertised address to the address to dial instead. */
  readonly addressMap?: Readonly<Record<string, string>> | undefined
  /**
   * If true, the client never dials advertised addresses, because only the addresses in its URL are known to be safe.
   */
  readonly entriesOnly?: boolean | undefined
}

/** The server that a link is meant to reach. */
export interface Target {
  readonly address: string
  readonly role: 'config' | 'replica'
  /** The server's id, or undefined to accept whichever server has the address. */
  readonly id: NodeId | undefined
}

export interface Route {
  readonly kind: 'direct' | 'entry' | 'relay'
  /** The address to dial. */
  readonly address: string
  readonly path: string
}

interface Entry {
  /**
   * The handshake of the server that last answered at this address from the client's URL. Behind a load balancer, the
   * server can differ each time.
   */
  hello?: Hello
  failedAtMs?: number
}

export const keyOfRoute = ({ address, path }: Route): string => address + path
export const directRoute = (address: string): Route => ({ kind: 'direct', address, path: '/' })

/** The routes of one client, and what the client has learned about them. */
export class Routes {
  /** How long the client's last attempt to connect took, or 0 if it did not succeed. */
  lastOpenMs = 0
  readonly #addressMap: ReadonlyMap<string, string>
  readonly #entriesOnly: boolean
  readonly #entries = new Map<string, Entry>()
  /**
   * The addresses that were reached directly at least once. The value has the times of the first and the last failure
   * since then, or is undefined if the route works.
   */
  readonly #direct = new Map<string, { readonly firstAt: number; readonly lastAt: number } | undefined>()
  /** For each address that was last reached indirectly, the route that was used. */
  readonly #detours = new Map<string, Route>()

  constructor({ entries, addressMap = {}, entriesOnly = false }: RoutesOptions) {
    this.#addressMap = new Map(Object.entries(addressMap))
    this.#entriesOnly = entriesOnly
    for (const address of [...entries, ...this.#addressMap.keys()]) this.#entries.set(this.#mapped(address), {})
  }

  /** Returns the direct route, or undefined if the advertised address must not be dialed. */
  direct({ address }: Target): Route | undefined {
    const mapped = this.#mapped(address)
    return this.#entriesOnly && !this.#entries.has(mapped) ? undefined : directRoute(mapped)
  }

  /** Whether the target was last reached by another route than the direct one. */
  isDetoured({ address }: Target): boolean {
    return this.#detours.has(address)
  }

  /** Returns the routes to try next, concurrently. The result is empty when every route is in `tried`. */
  next(target: Target, tried: ReadonlySet<string>): readonly Route[] {
    for (const batch of this.#batches(target)) {
      const fresh = batch.filter((route) => !tried.has(keyOfRoute(route)))
      if (fresh.length > 0) return fresh
    }
    return []
  }

  /** Records which server answered on a route, and returns whether that server is the target. */
  leadsTo(target: Target, route: Route, hello: Hello): boolean {
    const entry = this.#entries.get(route.address)
    if (entry !== undefined && route.kind !== 'relay') this.#entries.set(route.address, { hello })
    const isAddressed = route.kind === 'direct' || route.kind === 'relay'
    const isTarget = is(target, hello, isAddressed || route.path === relayPath(ANY_CONFIG_SERVER))
    if (!isTarget && route.kind === 'direct') this.#direct.delete(target.address)
    return isTarget
  }

  onOpen({ address }: Target, route: Route): void {
    if (route.kind !== 'direct') return void this.#detours.set(address, route)
    this.#direct.set(address, undefined)
    this.#detours.delete(address)
  }

  /** No server answered on this route. */
  onUnreachable({ address }: Target, route: Route): void {
    const now = monotonicMs()
    if (route.kind === 'direct' && this.#direct.has(address)) {
      const { firstAt = now, lastAt = now } = this.#direct.get(address) ?? {}
      this.#direct.set(address, { firstAt: now - lastAt > SAME_OUTAGE_MS ? now : firstAt, lastAt: now })
    }
    const entry = this.#entries.get(route.address)
    if (entry !== undefined && route.kind !== 'relay') entry.failedAtMs = now
  }

  *#batches(target: Target): Generator<readonly Route[]> {
    const detour = this.#detours.get(target.address)
    // A relay route to "any config server" need not lead to the server at this address. Such a route is therefore
    // reused only if the caller accepts any server.
    if (detour !== undefined && (target.id === ANY_SERVER || detour.path !== relayPath(ANY_CONFIG_SERVER)))
      yield [detour]
    const direct = this.direct(target)
    if (direct !== undefined) yield [direct]
    const now = monotonicMs()
    const { firstAt = now, lastAt = now } = this.#direct.get(target.address) ?? {}
    const keepsFailing = now - firstAt >= DIRECT_GRACE_MS && now - lastAt < DIRECT_GRACE_MS
    if (this.#direct.has(target.address) && !keepsFailing) return
    const own = this.#entries.get(this.#mapped(target.address))
    if (target.id === ANY_SERVER && own?.hello?.role === 'replica')
      yield [{ kind: 'relay', address: direct!.address, path: relayPath(ANY_CONFIG_SERVER) }]
    const entries = [...this.#entries].filter(([, { failedAtMs = -Infinity }]) => now - failedAtMs >= ENTRY_BACKOFF_MS)
    const at = (address: string): Route => ({ kind: 'entry', address, path: '/' })
    for (const [address, { hello }] of entries) if (hello !== undefined && is(target, hello, false)) yield [at(address)]
    // If the caller accepts any server, skip the untried addresses from the client's URL, because that caller tries
    // those addresses itself.
    if (own === undefined || target.id !== ANY_SERVER)
      yield entries.filter(([, { hello }]) => hello === undefined).map(([address]) => at(address))
    for (const [address, { hello }] of entries)
      if (hello !== undefined) yield [{ kind: 'relay', address, path: relayPath(target.address) }]
  }

  #mapped(address: string): string {
    return this.#addressMap.get(address) ?? address
  }
}

/**
 * Whether the server that sent `hello` is the target. `isAddressed` is true if the connection is known to have gone to
 * the target's address.
 */
function is({ address, role, id }: Target, hello: Hello, isAddressed: boolean): boolean {
  if (hello.role !== role) return false
  return id === undefined || id === ANY_SERVER ? isAddressed || hello.address === address : hello.id === id
}
