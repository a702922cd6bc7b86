// Finds the configuration of a group. The finder queries the config servers in turn (P6) until one returns a newer
// configuration than the clerk has. If a server names the config leader, the finder asks the leader next. A clerk
// inside a replica's process asks that replica first. A new clerk that was given a standby asks it too.
import { ANY_SERVER, backoffMs } from '@coppice/protocol'
import type {
  ClientLink,
  ClientToConfig,
  ClientToReplica,
  Clock,
  ConfigToClient,
  Configuration,
  Dialer,
  ErrorCode,
  GroupName,
  Millis,
  NodeId,
  Random,
  ReplicaToClient,
  ServerList,
} from '@coppice/protocol'
import { noGroupMessage } from '../no-group.ts'
import type { Pace } from './pace.ts'
import { lastingRefusal } from './refusal.ts'
import { TIMINGS } from './timings.ts'

export interface FinderPorts {
  readonly clock: Clock
  readonly random: Random
  readonly pace: Pace
  readonly dialer: Dialer<ClientToConfig, ConfigToClient>
  readonly replicaDialer: Dialer<ClientToReplica, ReplicaToClient>
  /** Set for a clerk inside a server. */
  readonly servers?: ServerList | undefined
  /** The address of a standby, which has a configuration even while the cluster is out of reach. */
  readonly standby?: string | undefined
  readonly group: GroupName
  /** A newer configuration was learned. */
  readonly onConfiguration: (configuration: Configuration) => void
  /** Called when no known config server has a newer configuration. The known servers may all have been replaced. */
  readonly onFruitless: () => void
  /** The client's token was rejected, with this message. */
  readonly onDenied: (why: string) => void
  /** Called when the group has been removed permanently. `why` is the error message. */
  readonly onEnded: (why: string) => void
  /** Every known config server rejects this client permanently. */
  readonly onRefused: (code: ErrorCode, message: string) => void
  /** A link to a config server has ended, or could not be opened. */
  readonly onLinkFailed: () => void
}

type ConfigMessage = Extract<ConfigToClient, { readonly kind: 'config' }>

interface Server {
  readonly address: string
  link: ClientLink<ClientToConfig, ConfigToClient> | undefined
  /** The send time of the pending request on `link`, if there is one. */
  askedAt: Millis | undefined
  /** The server's last response, for the error message of a call that reached no server. */
  description: string
  refused: ErrorCode | undefined
  /** Whether the last attempt to connect failed, and no link has opened since. */
  dialFailed: boolean
  /** The server has reached its limit of clients. */
  full: boolean
  /** The server knows a leader, but not this group. */
  lacksGroup: boolean
}

type ReplicaLink = ClientLink<ClientToReplica, ReplicaToClient>

export class ConfigurationFinder {
  configuration: Configuration | undefined = undefined
  readonly #ports: FinderPorts
  readonly #seeds: readonly string[]
  #servers: Server[]
  #at: number
  #needed = false
  #closed = false
  #fruitless = 0
  #requestId = 0
  #cancel: (() => void) | undefined = undefined
  /** The link on which the standby is being asked. */
  #standbyLink: ReplicaLink | undefined = undefined

  constructor(ports: FinderPorts, addresses: readonly string[]) {
    this.#ports = ports
    this.#seeds = addresses
    this.#servers = addresses.map(serverAt)
    this.#at = Math.floor(ports.random() * this.#servers.length)
  }

  /** Polls until a newer configuration arrives or `enough` is called. */
  need(): void {
    if (this.#needed || this.#closed) return
    this.#needed = true
    this.#fruitless = 0
    const local = this.#ports.servers?.localReplica?.(this.#ports.group)
    if (local === undefined) this.#ask()
    else this.#askLocal(local)
  }

  /** Ends the present wait between two polls. */
  hurry(): void {
    if (this.#needed) this.#ask()
  }

  /** Stops polling, because a newer configuration is no longer needed. */
  enough(): void {
    this.#needed = false
    this.#cancel?.()
    this.#cancel = undefined
    this.#dropStandbyLink()
  }

  /** Accepts a configuration from a replica. Replicas learn of new config servers automatically. */
  offer(configuration: Configuration): void {
    const known = this.configuration
    if (this.#closed || known === undefined) return
    if (configuration.clusterId === known.clusterId && configuration.version > known.version) this.#adopt(configuration)
  }

  /**
   * The error code with which all known config servers have refused this client, or undefined if any of them has not
   * refused it.
   */
  get refused(): ErrorCode | undefined {
    const first = this.#servers[0]?.refused
    return this.#servers.every((s) => s.refused !== undefined) ? first : undefined
  }

  /**
   * The error code with which a config server has permanently rejected this client. The code is returned only if the
   * latest connection attempt to every config server has failed. Otherwise the result is undefined.
   */
  get shutOutBy(): ErrorCode | undefined {
    if (!this.allFailed) return undefined
    return this.#servers.find(({ refused }) => refused !== undefined)?.refused
  }

  /** Whether the latest attempt to connect has failed for every config server. */
  get allFailed(): boolean {
    return this.#servers.every(({ dialFailed }) => dialFailed)
  }

  get isAskingStandby(): boolean {
    return this.#standbyLink !== undefined
  }

  /** No configuration is known, and at least one config server has reached its limit of clients. */
  get full(): boolean {
    return this.configuration === undefined && this.#servers.some((server) => server.full)
  }

  /** All known config servers report that the cluster has no such group. */
  get lacksGroup(): boolean {
    return this.configuration === undefined && this.#servers.every((server) => server.lacksGroup)
  }

  /** Lists every address with its last response. */
  describe(): string {
    return this.#servers.map((s) => `config server ${s.address}: ${s.description}`).join('; ')
  }

  close(): void {
    this.#closed = true
    this.disconnect()
  }

  /** Stops polling and closes all links, until the next `need`. */
  disconnect(): void {
    this.enough()
    for (const server of this.#servers) dropLink(server)
  }

  /** Asks the replica in this process, and goes on to the config servers unless it has a newer configuration. */
  #askLocal(address: string): void {
    const link = this.#askReplica(address, () => this.#ask())
    const cancelWait = this.#ports.clock.after(TIMINGS.configServerMs.next, () => this.#ask())
    this.#cancel = () => {
      cancelWait()
      link.close()
    }
  }

  /** The standby is asked beside the config servers, until any of them has a configuration. */
  #askStandby(): void {
    const { standby } = this.#ports
    if (standby !== undefined && this.configuration === undefined)
      this.#standbyLink ??= this.#askReplica(standby, () => this.#dropStandbyLink())
  }

  #dropStandbyLink(): void {
    this.#standbyLink?.close()
    this.#standbyLink = undefined
  }

  #askReplica(address: string, onFruitless: () => void): ReplicaLink {
    const { group, replicaDialer } = this.#ports
    const link = replicaDialer.dial(address)
    link.onClose = onFruitless
    link.onMessage = (message) => {
      if (message.kind === 'denied') return this.#onDenied(serverAt(address), message.message)
      if (message.kind !== 'config') return
      const { configuration } = message
      if (configuration !== null && configuration.version > (this.configuration?.version ?? 0))
        this.#adopt(configuration)
      else onFruitless()
    }
    link.send({ kind: 'getConfig', requestId: ++this.#requestId, group })
    return link
  }

  #ask(): void {
    this.#cancel?.()
    this.#askStandby()
    if (this.#ports.servers !== undefined) this.#follow()
    const server = this.#servers[this.#at % this.#servers.length]!
    const link = server.link ?? this.#dial(server)
    const now = this.#ports.clock.now()
    // Do not resend while a reply may be in flight. Requests on a link that is not open yet are queued.
    if (server.askedAt === undefined || now - server.askedAt > TIMINGS.configServerMs.again) {
      server.askedAt = now
      link.send({ kind: 'getConfig', requestId: ++this.#requestId, group: this.#ports.group })
    }
    this.#awaitAnswer(server)
  }

  /** K2: a server gets its whole time to answer after the link has left the queues of this process. */
  #awaitAnswer(server: Server, wasQueued = false): void {
    this.#cancel = this.#ports.clock.after(TIMINGS.configServerMs.next + this.#ports.pace.pollMs, () => {
      const isQueued = server.link?.isQueued === true
      if (isQueued || wasQueued) this.#awaitAnswer(server, isQueued)
      else this.#fruitlessAnswer(server, '')
    })
  }

  #dial(server: Server): ClientLink<ClientToConfig, ConfigToClient> {
    const link = this.#ports.dialer.dial(server.address, ANY_SERVER)
    server.link = link
    server.askedAt = undefined
    let opened = false
    link.onOpen = () => {
      opened = true
      server.dialFailed = false
      server.refused = undefined
      server.full = false
      if (server.description === 'not asked yet') server.description = 'connected, but no answer'
    }
    link.onMessage = (message) => {
      if (message.kind === 'config') this.#onAnswer(server, message)
      else if (message.kind === 'denied') this.#onDenied(server, message.message)
    }
    link.onClose = (reason, refusal) => {
      if (server.link !== link) return
      server.link = undefined
      server.askedAt = undefined
      server.description = reason
      server.refused = lastingRefusal(refusal)
      server.dialFailed = !opened
      server.full = refusal === 'OVERLOADED'
      server.lacksGroup = false
      if (this.#closed) return
      const { refused } = this
      if (refused !== undefined) this.#ports.onRefused(refused, this.describe())
      this.#ports.onLinkFailed()
      this.#fruitlessAnswer(server, '')
    }
    return link
  }

  #onAnswer(server: Server, { configuration, leader, ended }: ConfigMessage): void {
    server.askedAt = undefined
    server.refused = undefined
    server.lacksGroup = configuration === null && leader !== ''
    if (configuration === null) {
      server.description = noGroupMessage(this.#ports.group, leader)
      this.#fruitlessAnswer(server, leader)
      return
    }
    const known = this.configuration
    if (known !== undefined && configuration.clusterId !== known.clusterId) {
      // The address now belongs to another cluster, whose configuration this clerk must never use.
      server.description = `belongs to cluster ${configuration.clusterId}, not ${known.clusterId}`
      this.#fruitlessAnswer(server, '')
      return
    }
    if (ended === true) {
      server.description = `group ${this.#ports.group} was removed`
      this.enough()
      this.#ports.onEnded(server.description)
      return
    }
    server.description = `answered (epoch ${configuration.epoch})`
    if (known !== undefined && configuration.version <= known.version) {
      this.#fruitlessAnswer(server, leader)
      return
    }
    this.#adopt(configuration)
  }

  // Stops the search when a config server rejects the client's token. That server has checked the token with the
  // group's members, so the other config servers would reject the token too.
  #onDenied(server: Server, why: string): void {
    server.askedAt = undefined
    server.description = why
    this.enough()
    this.#ports.onDenied(why)
  }

  #adopt(configuration: Configuration): void {
    this.configuration = configuration
    this.enough()
    this.#follow()
    this.#ports.onConfiguration(configuration)
  }

  // Updates the list of config servers. The addresses from the configuration come first, followed by the addresses that
  // the user gave. The user's addresses are kept because they may be DNS names that stay valid when servers are
  // replaced. Inside a server, its live list takes their place.
  #follow(): void {
    const current = this.#servers[this.#at % this.#servers.length]
    const byAddress = new Map(this.#servers.map((s) => [s.address, s]))
    const seeds = this.#ports.servers?.configServers() ?? this.#seeds
    const wanted = new Set([...(this.configuration?.configServers ?? []).map((s) => s.address), ...seeds])
    this.#servers = [...wanted].map((address) => byAddress.get(address) ?? serverAt(address))
    for (const [address, server] of byAddress) if (!wanted.has(address)) dropLink(server)
    this.#at = Math.max(0, current === undefined ? 0 : this.#servers.indexOf(current))
  }

  #fruitlessAnswer(server: Server, leader: NodeId | ''): void {
    if (!this.#needed || this.#closed) return
    // This server timed out earlier, and another one is being queried now.
    if (server !== this.#servers[this.#at % this.#servers.length]) return
    if (server.askedAt !== undefined && server.description === 'not asked yet') server.description = 'no answer'
    this.#at = this.#leaderPlace(leader, server) ?? (this.#at + 1) % this.#servers.length
    const round = Math.floor(this.#fruitless++ / this.#servers.length)
    if (this.#fruitless % this.#servers.length === 0) this.#ports.onFruitless()
    const wait = backoffMs(round, ...TIMINGS.pollMs, this.#ports.random)
    this.#cancel?.()
    this.#cancel = this.#ports.clock.after(this.#ports.pace.pollMs + (round === 0 ? 0 : wait), () => this.#ask())
  }

  #leaderPlace(leader: NodeId | '', server: Server): number | undefined {
    const address = this.configuration?.configServers.find((s) => s.id === leader)?.address
    if (address === undefined) return undefined
    // The leader has no newer configuration yet. Keep polling the leader, because it will be the first server to have
    // one.
    if (address === server.address) return this.#at
    const place = this.#servers.findIndex((s) => s.address === address)
    return place < 0 ? undefined : place
  }
}

function serverAt(address: string): Server {
  const reason = 'not asked yet'
  return {
    address,
    link: undefined,
    askedAt: undefined,
    description: reason,
    refused: undefined,
    dialFailed: false,
    full: false,
    lacksGroup: false,
  }
}

function dropLink(server: Server): void {
  const { link } = server
  server.link = undefined
  server.askedAt = undefined
  link?.close()
}
