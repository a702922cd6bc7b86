// Proves, before a host joins, that the cluster can dial it. A host that can only dial out would look healthy, but no
// client could use it.
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer, type Server } from 'node:https'
import type { Duplex } from 'node:stream'
import type { DialOutcome } from '@coppice/protocol/internal/routes'
import type { JoinLine } from '@coppice/server/authority'
import { parseHostPort } from '@coppice/protocol'
import { hostOfAddress, isLoopback } from '@coppice/protocol/internal/helpers'
import { randomId, type Credentials } from '@coppice/runtime'
import { poll } from '@coppice/server/internal/base'
import type { Settings } from '../base/settings.ts'
import type { Place } from './place.ts'

/**
 * How long a failed dial is repeated by default, in ms. A load balancer accepts connections, but forwards them only after
 * some health checks. Name servers remember for a while that the name of a new container did not exist.
 */
const RETRY_MS = { refused: 6_000, silent: 6_000, stranger: 35_000, unresolved: 35_000 }
const PAUSE_MS = 1_000
/** These pass, so that a load balancer forwards the dial. `/readyz?all` does not, because a rollout would continue. */
const HEALTH_CHECK = /^\/(livez|readyz|health)(\/\w+)?($|\?(?!(.*&)?all\b))/

export class AddressProof {
  readonly #line: JoinLine
  readonly #addresses: readonly string[]
  readonly #bind: string | undefined
  readonly #timeoutMs: number
  /** The time at which a config server was first asked to dial. All of them share one period of retries. */
  #begunAt: number | undefined
  #isProved = false
  /** The addresses at which something has begun a TLS handshake. */
  readonly #contacted = new Set<string>()
  /** The certificates for the addresses, once the cluster has issued them. */
  #credentials: readonly Credentials[] = []
  /** Whether the dial must be repeated with those certificates. */
  #isPostponed = false
  /** Why the cluster cannot dial this host, and the remedy. */
  problem: string | undefined

  constructor(line: JoinLine, { configServer, replica }: Place, { bind, timeoutMs = 0 }: Settings) {
    this.#line = line
    this.#addresses = [configServer, replica]
    this.#bind = bind
    this.#timeoutMs = timeoutMs
  }

  /**
   * Has the config server at `peer` dial this host, unless another one has reached it. One server's failure is not final,
   * because that server may be unable to dial out. Rejects unless the host may join.
   */
  async require(peer: string): Promise<void> {
    if (!this.#isProved) await this.#whileListening((proof) => this.#prove(peer, proof))
    if (this.problem !== undefined) throw new Error(this.problem)
  }

  /**
   * A forwarder may pass nothing until its health check sees a certificate of the cluster. If the dial has failed although
   * something has begun handshakes at the ports, it is therefore repeated here, with the certificates of the new servers.
   */
  async complete(credentials: readonly Credentials[]): Promise<void> {
    if (!this.#isPostponed) return
    this.#credentials = credentials
    this.#begunAt = undefined
    const { askFirst } = await import('@coppice/server/internal/authority')
    await askFirst(this.#line.configServers, (peer) => this.require(peer), RETRY_MS.stranger)
  }

  async #whileListening(run: (proof: string) => Promise<void>): Promise<void> {
    const { selfSigned } = await import('@coppice/server/internal/authority')
    const [proof, certificate] = [randomId(), await selfSigned()]
    const listeners: Server[] = []
    // `closeAllConnections` would miss the sockets that have not finished their handshake.
    const sockets: Duplex[] = []
    try {
      for (const [i, address] of this.#addresses.entries()) {
        const { host, port } = parseHostPort(address)!
        const listener = createServer(this.#credentials[i]?.contextOptions ?? certificate, ({ url = '' }, response) => {
          if (url === '/dial-back') response.end(proof)
          else response.writeHead(HEALTH_CHECK.test(url) ? 200 : 503).end()
        })
        listener.on('connection', (socket) => sockets.push(socket))
        // A probe that only connects derives no keys.
        listener.on('keylog', () => this.#contacted.add(address))
        await once(listener.listen(port, this.#bind ?? host), 'listening')
        listeners.push(listener)
      }
      await run(proof)
    } finally {
      for (const socket of sockets) socket.destroy()
      await Promise.all(listeners.map((listener) => once(listener.close(), 'close')))
    }
  }

  async #prove(peer: string, proof: string): Promise<void> {
    await poll(() => this.#tryToProve(peer, proof), { until: Boolean, everyMs: PAUSE_MS })
  }

  /** Resolves to false if another attempt may still succeed. */
  async #tryToProve(peer: string, proof: string): Promise<boolean> {
    const askedAt = performance.now()
    const outcomes = await this.#ask(peer, proof)
    if (outcomes.length === 0) return true
    const outcome = outcomes.find((each) => each !== 'reached')
    if (outcome === undefined) {
      this.#isProved = true
      this.problem = undefined
      return true
    }
    const failed = this.#addresses.filter((_, i) => outcomes[i] === outcome)
    const isChecked = outcome !== 'unresolved' && failed.some((address) => this.#contacted.has(address))
    if (isChecked && this.#credentials.length === 0) {
      this.#isPostponed = true
      this.problem = undefined
      return true
    }
    this.#begunAt ??= askedAt
    const retryMs = Math.max(RETRY_MS[isChecked ? 'stranger' : outcome], this.#timeoutMs)
    if (performance.now() - this.#begunAt < retryMs) return false
    this.problem ??= `the config server at ${peer} cannot reach ${failed.join(' and ')}: ${await this.#explain(outcome, peer)}`
    return true
  }

  /** Returns no outcomes if the server refuses the join line. */
  async #ask(peer: string, proof: string): Promise<readonly DialOutcome[]> {
    const { askServer } = await import('@coppice/server/authority')
    const { isRefusal } = await import('@coppice/server/internal/authority')
    const { ca, secret } = this.#line
    const question = { secret, addresses: this.#addresses, proof }
    const [credentials] = this.#credentials
    const trust = credentials === undefined ? { ca } : { credentials }
    try {
      return (await askServer(peer, trust, '/dial-back', question)).outcomes ?? []
    } catch (error) {
      if (isRefusal(error as Error)) return []
      throw error
    }
  }

  async #explain(outcome: Exclude<DialOutcome, 'reached'>, peer: string): Promise<string> {
    const host = hostOfAddress(this.#addresses[0]!)
    const ports = this.#addresses.map((address) => parseHostPort(address)!.port).join(' and ')
    const otherAddress = 'give the address at which other hosts reach this one with --listen HOST'
    if (outcome === 'unresolved')
      return `the name ${host} does not resolve there. Add it to the DNS or to /etc/hosts of every host, or ${otherAddress}`
    if (!isLoopback(hostOfAddress(peer))) {
      if (isLoopback(host)) return `${host} is a loopback address, which leads every host to itself; ${otherAddress}`
      const problem = await loopbackProblem(host, this.#bind)
      if (problem !== undefined) return problem
    }
    const cause = {
      refused: 'the connection is refused',
      silent: 'the connection times out',
      stranger: 'another process answers there',
    }[outcome]
    return (
      `${cause}. Open the TCP ports ${ports} in the firewall of this host, or ${otherAddress}. ` +
      'Behind NAT, forward both ports, give the public address with --listen, and add --bind 0.0.0.0. If a forwarder needs longer to start, add --timeout 5m'
    )
  }
}

/** Explains why other hosts cannot reach servers that advertise `host`, if they would listen on loopback only. */
export async function loopbackProblem(host: string, bind: string | undefined): Promise<string | undefined> {
  if (isLoopback(host)) return undefined
  // A listener resolves its host with this function, which a preloaded module may have replaced.
  const address = await new Promise<string>((resolve, reject) =>
    dns.lookup(bind ?? host, (error, found) => (error === null ? resolve(found) : reject(error))),
  )
  if (!isLoopback(address)) return undefined
  const cause =
    bind === undefined
      ? `on this host, ${host} resolves to the loopback address ${address} (see /etc/hosts)`
      : `--bind ${bind} is a loopback address`
  return `${cause}, and other hosts cannot connect to that. Use --bind 0.0.0.0`
}
