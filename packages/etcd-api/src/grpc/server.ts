// Serves gRPC on the connections that the replica's listener has recognized as HTTP/2.
import { DRAIN_TIMEOUT_MS } from '@coppice/replica/server'
import { monotonicMs } from '@coppice/runtime'
import type { Http2Connection } from '@coppice/runtime/server'
import type { Gateway } from '../services/method.js'
import { pause } from '../store/store.js'
import { GrpcConnection } from './connection.js'

/**
 * Before vkv/10, a replica that stops sends its clients away in steps, and serves the others meanwhile. If all reconnected
 * at once, leases would expire while their keep-alives wait for new connections. The steps are larger if the time is short.
 */
const DRAIN_STEPS = { everyMs: 100, leastConnections: 50 }
/** The time after the last step in which the accepted calls are answered, in ms. */
const LAST_CALLS_MS = 1_000
/** If a stopping replica has lost most links, it waits this long for the group before it sends all clients away, in ms. */
const CUT_OFF_PATIENCE_MS = 200

export class GrpcServer {
  readonly #gateway: Gateway
  readonly #connections = new Set<GrpcConnection>()
  #isStopping = false

  constructor(gateway: Gateway) {
    this.#gateway = gateway
  }

  accept(accepted: Http2Connection): void {
    // A client sends no call before it has the server's settings, and tries another replica if it gets none.
    if (this.#isStopping || accepted.socket.destroyed) return void accepted.socket.destroy()
    const connection = new GrpcConnection(this.#gateway, accepted)
    this.#connections.add(connection)
    void connection.closed.then(() => this.#connections.delete(connection))
  }

  /** Sends GOAWAY on every connection. Resolves when the accepted calls are answered and all connections have closed. */
  async drain(requestTime: (ms: number) => number = () => DRAIN_TIMEOUT_MS): Promise<void> {
    this.#isStopping = true
    if (this.#gateway.access.stats()?.postponesExpiry === 1) for (const each of this.#connections) each.drain()
    else await this.#drainInSteps(requestTime)
    await Promise.all([...this.#connections].map(({ closed }) => closed))
  }

  async #drainInSteps(requestTime: (ms: number) => number): Promise<void> {
    const left = [...this.#connections]
    const { everyMs, leastConnections } = DRAIN_STEPS
    const stepsMs = requestTime(everyMs * Math.ceil(left.length / leastConnections) + LAST_CALLS_MS) - LAST_CALLS_MS
    const perStep = Math.max(leastConnections, Math.ceil((left.length * everyMs) / stepsMs))
    for (let dueAt = monotonicMs(); left.length > 0; dueAt += everyMs) {
      if (monotonicMs() < dueAt && (await this.#canServe())) await pause(Math.max(0, dueAt - monotonicMs()))
      for (const connection of left.splice(0, perStep)) if (this.#connections.has(connection)) connection.drain()
    }
  }

  /** A replica that cannot serve its clients must not keep them. Failing links alone do not prove that. */
  async #canServe(): Promise<boolean> {
    const { access, leader } = this.#gateway
    return !access.isCutOff() || leader.isReachable(CUT_OFF_PATIENCE_MS)
  }
}
