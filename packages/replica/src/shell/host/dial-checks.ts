// Dials the registered addresses of the servers on other hosts, and tells the config service which of them accept no
// connection (PROTOCOL 2.8, S8). An open link proves nothing, because the other server may have dialed it.
import {
  DIAL_AGAIN_MS,
  DIAL_CHECK_MS,
  DIAL_TIMEOUT_MS,
  UNKNOWN_ADDRESS,
  type Configuration,
  type NodeId,
} from '@coppice/protocol'
import { hostOfAddress } from '@coppice/protocol/internal/helpers'
import { clearTimeout, setTimeout, type Timer, type Transport } from '@coppice/runtime'
import type { HostWire } from '@coppice/runtime/server'

export class DialChecks {
  readonly #id: NodeId
  readonly #probe: NonNullable<Transport['knock']>
  readonly #wire: Pick<HostWire<'replica'>, 'send' | 'links'>
  #configuration: Configuration | undefined
  #timer: Timer | undefined
  #state: 'waiting' | 'checking' | 'stopped' = 'waiting'
  #hasReportedFailures = false

  constructor(id: NodeId, probe: NonNullable<Transport['knock']>, wire: Pick<HostWire<'replica'>, 'send' | 'links'>) {
    this.#id = id
    this.#probe = probe
    this.#wire = wire
  }

  /** A new configuration may have new servers or a new primary, so it is checked at once. */
  onConfiguration(configuration: Configuration): void {
    if (configuration.version <= (this.#configuration?.version ?? -1)) return
    this.#configuration = configuration
    // Failures are reported at a steady pace, because the config leader counts those in a row.
    if (this.#state === 'waiting' && !this.#hasReportedFailures) void this.#check()
  }

  stop(): void {
    this.#state = 'stopped'
    clearTimeout(this.#timer)
  }

  async #check(): Promise<void> {
    clearTimeout(this.#timer)
    const { group, version, servers, configServers } = this.#configuration!
    const ownHost = hostOfAddress(servers.find(({ id }) => id === this.#id)?.address ?? '')
    const others = [...configServers, ...servers].filter(
      ({ address }) => ownHost !== '' && address !== UNKNOWN_ADDRESS && hostOfAddress(address) !== ownHost,
    )
    if (others.length === 0 && !this.#hasReportedFailures) return
    this.#state = 'checking'
    const states = await Promise.all(others.map(({ address }) => this.#probe(address, DIAL_TIMEOUT_MS)))
    if (this.#state !== 'checking') return
    this.#state = 'waiting'
    const ids = others.filter((_, i) => states[i] !== 'open').map(({ id }) => id)
    if (ids.length > 0 || this.#hasReportedFailures)
      for (const { id, connected } of this.#wire.links)
        if (connected && configServers.some((each) => each.id === id))
          this.#wire.send(id, { kind: 'dialFailures', group, ids })
    this.#hasReportedFailures = ids.length > 0
    const isSoon = ids.length > 0 || this.#configuration!.version !== version
    this.#timer = setTimeout(() => void this.#check(), isSoon ? DIAL_AGAIN_MS : DIAL_CHECK_MS).unref()
  }
}
