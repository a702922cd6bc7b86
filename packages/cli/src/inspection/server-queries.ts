// Queries each server of a cluster once, on all of its status endpoints.
import type { AdminClient } from '@coppice/clerk'
import type { InspectedServer, Vitals } from '@coppice/lookout/diagnostics'
import type { ConfigState, GroupHere, ProcessStatus } from '@coppice/protocol'
import { EXIT, exitCodeOf, messageOf } from '@coppice/server/internal/base'
import { askHttp, httpWayTo, type HttpWay } from '../base/ask-http.js'
import { wayTo } from '../base/context.js'
import type { Settings } from '../base/settings.js'
import { ServerEvents, type SeenEvent } from '../events/server-events.js'
import { silentOf, type Silent } from './silence.js'
import type { KnownServer } from './known-servers.js'

/** A server that has not responded within this time counts as stalled. */
const TIMEOUT_MS = 1_500
const OK = 200

/** The responses of one server. */
export type ServerResponse =
  | { readonly silent: Silent }
  | (Pick<InspectedServer, 'vitals' | 'groups' | 'events' | 'clockAheadMs' | 'tookMs'> & {
      readonly status: ProcessStatus
    })

/** A config server's response about the group. */
export interface GroupResponse {
  readonly state?: ConfigState
  /** The reason why the server rejects this client. */
  readonly refusal?: string
}

export class ServerQueries {
  readonly #clientOf: (address: string, group?: string) => AdminClient
  readonly way: HttpWay
  readonly #timeoutMs: number
  readonly #responses = new Map<string, Promise<ServerResponse>>()

  private constructor(clientOf: (address: string, group?: string) => AdminClient, way: HttpWay, timeoutMs: number) {
    this.#clientOf = clientOf
    this.way = way
    this.#timeoutMs = timeoutMs
  }

  static async begin(settings: Settings): Promise<ServerQueries> {
    const { connectAdmin } = await import('@coppice/clerk')
    const [{ options, dial }, way] = await Promise.all([wayTo(settings), httpWayTo(settings)])
    // If this process was slow to start, the host is busy and the servers get a longer timeout.
    const timeout = Math.round(Math.max(TIMEOUT_MS, performance.now()))
    // Each server gets its own client, because one client connects only to the servers of one cluster.
    return new ServerQueries(
      (address, group = settings.group) => connectAdmin([address], { ...options, group, timeout }, dial),
      way,
      timeout,
    )
  }

  /** Asks a server, unless it was asked already. */
  of(server: KnownServer): Promise<ServerResponse> {
    const response = this.#responses.get(server.address) ?? this.#ask(server)
    this.#responses.set(server.address, response)
    return response
  }

  /** Returns a replica's status in `group`, or undefined if the replica does not respond for that group. */
  statusIn(group: string, address: string): Promise<ProcessStatus | undefined> {
    return this.#clientOf(address, group)
      .status(address, 'replica')
      .catch(() => undefined)
  }

  /** Returns a replica's counters in `group`, or undefined if the replica does not respond. */
  vitalsIn(group: string, address: string): Promise<Vitals | undefined> {
    return this.#json<Vitals>(address, '/process', { ...this.way, group })
  }

  async groupAt(address: string, group?: string): Promise<GroupResponse> {
    try {
      return { state: (await this.#clientOf(address, group).getGroup()).state }
    } catch (error) {
      return exitCodeOf(error) === EXIT.auth ? { refusal: messageOf(error) } : {}
    }
  }

  async #ask(server: KnownServer): Promise<ServerResponse> {
    const { address, kind } = server
    const events = new ServerEvents(server, this.way)
    const happened = events.next(false, this.#timeoutMs).catch(() => undefined)
    const vitals = this.#json<Vitals>(address, '/process', this.way)
    // Ask the group that the process was started for, because only that group knows which other groups the process
    // hosts.
    const groups =
      kind === 'replica' ? this.#json<GroupHere[]>(address, '/groups', { ...this.way, group: undefined }) : undefined
    const from = performance.now()
    try {
      const status = await this.#clientOf(address).status(address, kind)
      const tookMs = performance.now() - from
      const seen = await happened
      const eventFields = seen === undefined ? {} : { clockAheadMs: events.aheadMs, events: seen.map(withAge) }
      return { status, tookMs, vitals: await vitals, groups: await groups, ...eventFields }
    } catch (error) {
      return { silent: silentOf(address, error, performance.now() - from) }
    }
  }

  /**
   * Fetches JSON from a server. Returns undefined if the server's version does not serve `path`, or if the server does
   * not respond.
   */
  async #json<T>(address: string, path: string, way: HttpWay): Promise<T | undefined> {
    const answer = await askHttp(address, path, way, { withinMs: this.#timeoutMs }).catch(() => undefined)
    return answer?.status === OK ? (JSON.parse(answer.body) as T) : undefined
  }
}

function withAge({ name, fields, atMs }: SeenEvent): NonNullable<InspectedServer['events']>[number] {
  return { name: name as NonNullable<InspectedServer['events']>[number]['name'], fields, agoMs: Date.now() - atMs }
}
