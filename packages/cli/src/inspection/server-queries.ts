// The requests of one collection. Each server is asked once.
import type { AdminClient } from '@coppice/clerk'
import type { InspectedCluster, InspectedServer } from '@coppice/monitoring/diagnostics'
import type { ConfigState, ProcessStatus } from '@coppice/protocol'
import type { JsonPath, ReplyOf, Vitals } from '@coppice/protocol/internal/routes'
import { ASK_MS, EXIT, exitCodeOf, messageOf, tryRoute, type HttpWay } from '@coppice/server/internal/base'
import { authModeNameOf, authModeAt } from '@coppice/server/internal/security'
import { configAddresses, wayTo } from '../base/context.ts'
import { httpWayTo } from '../base/http-way.ts'
import type { Settings } from '../base/settings.ts'
import { ServerEvents, type SeenEvent } from '../events/server-events.ts'
import { knownServers, type KnownServer } from './known-servers.ts'
import { silentOf, type Silent } from './silence.ts'

/** In a full inspection, a server that has not responded within this time counts as stalled. */
const TIMEOUT_MS = 1_500

/**
 * How much is collected. `roles`: each server's status. `security`: also its authentication mode and its certificate.
 * `full`: also its counters and events, the reason for each silence, the other groups, and the processes on this host.
 */
export type Depth = 'roles' | 'security' | 'full'

type Details = Omit<InspectedServer, keyof KnownServer | 'status' | 'diagnosis'>
/** The responses of one server. `askedAt` is the time of the first request on this process's clock, in ms. */
type ServerResponse = { readonly askedAt: number } & (
  { readonly silent: Silent } | (Details & { readonly status: ProcessStatus })
)

/** The group's state, or the reason why no config server returned it. */
export interface GroupAnswer extends Pick<InspectedCluster, 'state' | 'refusal'> {
  readonly failure?: unknown
}

interface Options {
  /** A client of the cluster. Without it, each address is asked on its own, because they may be of several clusters. */
  readonly admin?: AdminClient
  readonly timeFactor?: number
}

interface Parts {
  readonly settings: Settings
  readonly admin: AdminClient | undefined
  readonly clientOf: (address: string, group?: string) => AdminClient
  readonly timeoutMs: number
  /** The CAs with which this command connects, and whether it has both TLS and credentials. */
  readonly ca: string | readonly string[] | undefined
  readonly isAuthenticated: boolean
}

export class ServerQueries {
  readonly depth: Depth
  readonly way: HttpWay
  readonly #parts: Parts
  readonly #responses = new Map<string, Promise<ServerResponse>>()

  private constructor(depth: Depth, way: HttpWay, parts: Parts) {
    this.depth = depth
    this.way = way
    this.#parts = parts
  }

  static async begin(
    settings: Settings,
    depth: Depth,
    { admin, timeFactor = 1 }: Options = {},
  ): Promise<ServerQueries> {
    const { connectAdmin } = await import('@coppice/clerk')
    const [{ options, dial }, way] = await Promise.all([wayTo(settings), httpWayTo(settings)])
    // If this process was slow to start, the host is busy and the servers get a longer timeout.
    const timeoutMs = admin === undefined ? Math.round(Math.max(timeFactor * TIMEOUT_MS, performance.now())) : ASK_MS
    const clientOf: Parts['clientOf'] = (address, group = settings.group) =>
      admin ?? connectAdmin([address], { ...options, group, timeout: timeoutMs }, dial)
    const { ca, token } = options
    const isAuthenticated = dial !== undefined || (ca !== undefined && token !== undefined)
    return new ServerQueries(depth, way, { settings, admin, clientOf, timeoutMs, ca, isAuthenticated })
  }

  /** Asks for the selected group. With a client of the cluster, throws if the servers reject that client. */
  async group(): Promise<GroupAnswer> {
    const { settings, admin } = this.#parts
    if (admin !== undefined) {
      const answer = await this.groupAt('')
      if (answer.refusal !== undefined) throw answer.failure
      return answer
    }
    // Each server is queried as soon as it is discovered, so that the timeouts of unresponsive servers overlap.
    const ask = (state?: ConfigState): void => {
      for (const server of knownServers(settings, state)) void this.of(server)
    }
    ask()
    const answers = await Promise.all(
      configAddresses(settings).map(async (address) => {
        const answer = await this.groupAt(address)
        ask(answer.state)
        return answer
      }),
    )
    const state = newestOfMost(answers.flatMap((answer) => answer.state ?? []))
    return state === undefined ? (answers.find(({ refusal }) => refusal !== undefined) ?? { state }) : { state }
  }

  async groupAt(address: string, group?: string): Promise<GroupAnswer> {
    try {
      return { state: (await this.#parts.clientOf(address, group).getGroup()).state }
    } catch (failure) {
      return { state: undefined, failure, refusal: exitCodeOf(failure) === EXIT.auth ? messageOf(failure) : undefined }
    }
  }

  /** Asks the server at an address, unless it was asked already. */
  of(server: KnownServer): Promise<ServerResponse> {
    return this.#responses.getOrInsertComputed(`${server.kind} ${server.address}`, () => this.#ask(server))
  }

  /** Returns a replica's status in `group`, or undefined if the replica does not respond for that group. */
  statusIn(group: string, address: string): Promise<ProcessStatus | undefined> {
    return this.#parts
      .clientOf(address, group)
      .status(address, 'replica')
      .catch(() => undefined)
  }

  /** Returns a replica's counters in `group`, or undefined if the replica does not respond. */
  vitalsIn(group: string, address: string): Promise<Vitals | undefined> {
    return this.#try(address, '/process', { ...this.way, group })
  }

  /** The status comes first, so that on a busy host it does not wait behind the handshakes of the other requests. */
  async #ask(server: KnownServer): Promise<ServerResponse> {
    const { address, kind } = server
    const { clientOf, timeoutMs } = this.#parts
    const askedAt = performance.now()
    let status: ProcessStatus
    try {
      status = await clientOf(address).status(address, kind, { timeout: timeoutMs })
    } catch (error) {
      return { askedAt, silent: silentOf(address, error, performance.now() - askedAt) }
    }
    const tookMs = performance.now() - askedAt
    const [security, details] = await Promise.all([
      this.depth === 'roles' ? {} : this.#security(address, status),
      this.depth === 'full' ? this.#details(server, status) : {},
    ])
    return { askedAt, status, tookMs, ...security, ...details }
  }

  async #security(address: string, { lacking = 0 }: ProcessStatus): Promise<Details> {
    const { settings, ca, isAuthenticated } = this.#parts
    const { trust } = this.way
    const [authMode, certificate] = await Promise.all([
      authModeAt(address, ca === undefined ? undefined : { ca }, settings),
      // A certificate cannot be seen through a relay or a proxy.
      trust &&
        import('@coppice/server/authority').then(({ shownCertificate }) =>
          shownCertificate(address, trust).catch(() => undefined),
        ),
    ])
    return {
      authMode: authMode === null ? undefined : authModeNameOf(authMode),
      // The server counts this command's own connection too.
      lacking: Math.max(lacking - (isAuthenticated ? 0 : 1), 0),
      certificate,
    }
  }

  async #details(server: KnownServer, { role }: ProcessStatus): Promise<Details> {
    const { address, kind } = server
    const events = new ServerEvents(server, this.way)
    const isReplica = kind === 'replica'
    const [seen, vitals, groups, stats, clientTrust] = await Promise.all([
      events.next(false, this.#parts.timeoutMs).catch(() => undefined),
      this.#try(address, '/process', this.way),
      // Only the group that the process was started for knows which other groups the process hosts.
      isReplica ? this.#try(address, '/groups', { ...this.way, group: undefined }) : undefined,
      isReplica && this.way.trust !== undefined ? this.#try(address, '/stats', this.way) : undefined,
      role === 'leader' && this.way.trust !== undefined
        ? this.#try(address, '/client-ca', { ...this.way, group: undefined })
        : undefined,
    ])
    return {
      vitals,
      groups,
      stats,
      trustSources: clientTrust?.sources,
      ...(seen && { clockAheadMs: events.aheadMs, events: seen.map(withAge) }),
    }
  }

  #try<P extends JsonPath>(address: string, path: P, way: HttpWay): Promise<ReplyOf<P> | undefined> {
    return tryRoute(address, path, way, this.#parts.timeoutMs)
  }
}

/** Picks the cluster that most of the states belong to, and returns its newest state. */
function newestOfMost(states: readonly ConfigState[]): ConfigState | undefined {
  const count = ({ clusterId }: ConfigState): number => states.filter((each) => each.clusterId === clusterId).length
  return [...states].sort((x, y) => count(y) - count(x) || y.version - x.version)[0]
}

function withAge({ name, fields, atMs }: SeenEvent): NonNullable<InspectedServer['events']>[number] {
  return { name: name as NonNullable<InspectedServer['events']>[number]['name'], fields, agoMs: Date.now() - atMs }
}
