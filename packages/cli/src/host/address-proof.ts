// Proves, before a host joins, that the cluster can dial it. A host that can only dial out would look healthy, but no
// client could use it.
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import type { JoinLine } from '@coppice/authority'
import { hostOfAddress, isLoopback, parseHostPort } from '@coppice/protocol'
import { randomId } from '@coppice/runtime'
import { DIAL_BACK_PATH, dialedBackSchema, type DialOutcome } from '@coppice/server/internal/security'
import type { Place } from './place.js'

/**
 * How long a failed dial is repeated, in ms. A load balancer needs some health checks before it forwards a port, and
 * name servers remember for a while that the name of a new container did not exist.
 */
const RETRY_MS = 6_000
const RETRY_UNRESOLVED_MS = 35_000
const PAUSE_MS = 1_000

export class AddressProof {
  readonly #line: JoinLine
  readonly #addresses: readonly string[]
  readonly #bind: string | undefined
  #isSettled = false
  /** Why the cluster cannot dial this host, and the remedy. */
  problem: string | undefined

  constructor(line: JoinLine, { configServer, replica }: Place, bind: string | undefined) {
    this.#line = line
    this.#addresses = [configServer, replica]
    this.#bind = bind
  }

  /** Has the config server at `peer` dial this host, unless another one has. Rejects unless the host may join. */
  async require(peer: string): Promise<void> {
    if (!this.#isSettled) this.problem = await this.#prove(peer)
    this.#isSettled = true
    if (this.problem !== undefined) throw new Error(this.problem)
  }

  async #prove(peer: string): Promise<string | undefined> {
    const proof = randomId()
    const listeners: Server[] = []
    try {
      for (const address of this.#addresses) {
        const { host, port } = parseHostPort(address)!
        const listener = createServer((_request, response) => response.end(proof))
        await once(listener.listen(port, this.#bind ?? host), 'listening')
        listeners.push(listener)
      }
      for (const begunAt = performance.now(); ; await sleep(PAUSE_MS)) {
        const outcomes = await this.#ask(peer, proof)
        const outcome = outcomes.find((each) => each !== 'reached')
        if (outcome === undefined) return undefined
        if (performance.now() - begunAt < (outcome === 'unresolved' ? RETRY_UNRESOLVED_MS : RETRY_MS)) continue
        const failed = this.#addresses.filter((_, i) => outcomes[i] === outcome)
        return `the config server at ${peer} cannot reach ${failed.join(' and ')}: ${await this.#explain(outcome, peer)}`
      }
    } finally {
      await Promise.all(listeners.map((listener) => (listener.close().closeAllConnections(), once(listener, 'close'))))
    }
  }

  /** Returns no outcomes if the server does not dial: it refuses the join line, or its release is older than 0.7.0. */
  async #ask(peer: string, proof: string): Promise<readonly DialOutcome[]> {
    const { askServer, isRefusal } = await import('@coppice/authority')
    const { ca, secret } = this.#line
    const question = { secret, addresses: this.#addresses, proof }
    try {
      return (await askServer(peer, { ca }, DIAL_BACK_PATH, question, dialedBackSchema)).outcomes ?? []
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
      'Behind NAT, forward both ports, give the public address with --listen, and add --bind 0.0.0.0'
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
