// A running cluster under the control of a test: clients, faults and membership changes. All requests go through the
// production clients.
import {
  connectAdmin,
  connectClerk,
  type AdminCallOptions,
  type AdminClient,
  type Clerk,
  type ConnectOptions,
} from '@coppice/clerk'
import {
  checkOptions,
  CoppiceError,
  DEFAULT_GROUP,
  MAX_TTL_MS,
  parseDuration,
  shownDuration,
  whenAborted,
  type AbortSignalLike,
  type AdminResult,
  type Duration,
  type Epoch,
  type ErrorCode,
  type NodeId,
} from '@coppice/protocol'
import { randomId, type Dial } from '@coppice/runtime'
import { connect, type Db, type DbOptions } from '@coppice/vkv'
import { advance, type AdvanceOptions } from './advance.ts'
import type { Network } from './network.ts'
import type { Settings } from './options.ts'
import type { Server } from './server.ts'
import { statusOf, type EmbeddedStatus } from './status.ts'

/** The options of a clerk of an embedded cluster. */
export interface EmbeddedConnectOptions extends ConnectOptions {
  /** The name by which `partition` refers to this client. Default 'client'. */
  readonly name?: string | undefined
}
/** The options of a key-value client of an embedded cluster. */
export type EmbeddedDbOptions = DbOptions & EmbeddedConnectOptions

/**
 * The time in ms that clients wait for a server that does not respond. The time is shorter than in production, because
 * an embedded cluster also fails over faster.
 */
const SILENCE = 250
const ADVANCE_OPTIONS = new Set(['keepAlive'])
const CLIENT = 'client'
/**
 * The timeout of admin calls. It is long because a change of members may have to wait for a server that does not
 * answer, and may be retried after a failover.
 */
const ANSWER_MS = 30_000
/** The name of the cluster's own admin client, which no partition affects. */
const OPERATOR = 'operator'

/**
 * A cluster inside this process, created by `startEmbedded`. It provides clients, fault injection and membership
 * changes. Calls after `close` fail with CLOSED.
 */
export class EmbeddedCluster {
  readonly #settings: Settings
  readonly #network: Network
  readonly #servers: readonly Server[]
  readonly #clients = new Map<Db | Clerk, string>()
  readonly #admins = new Set<AdminClient>()
  readonly #clientNames = new Set([CLIENT])
  /** Aborts the clients that are still connecting when the cluster is closed. */
  readonly #ending = new AbortController()
  #closing: Promise<void> | undefined
  /** Calls of `advance` run one after the other. */
  #advancing: Promise<unknown> = Promise.resolve()

  /** @internal */
  constructor(settings: Settings, network: Network, servers: readonly Server[]) {
    this.#settings = settings
    this.#network = network
    this.#servers = servers
  }

  /** The URL at which other processes reach the cluster. Throws CONFLICT unless it was started with `listen: true`. */
  get url(): string {
    if (!this.#settings.listen)
      throw wrong('CONFLICT', 'other processes cannot reach this cluster; start it with { listen: true }')
    return `coppice://${this.#configAddresses.join(',')}`
  }

  /** The ids of the cluster's servers: c1, c2, … for config servers and r1, r2, … for replicas. */
  get ids(): readonly NodeId[] {
    return this.#servers.map(({ id }) => id)
  }

  /**
   * Returns a client like the one from `connect` in @coppice/vkv. The client works with the key-value store, or with
   * the `machine` (see `@coppice/machine`) if the cluster hosts one. Closing the cluster also closes the client.
   */
  async connect(options: EmbeddedDbOptions = {}): Promise<Db> {
    const group = this.#settings.groups.find(({ name }) => name === (options.group ?? DEFAULT_GROUP))
    if (group?.machine !== undefined && !('calls' in group.machine))
      throw wrong('CONFLICT', 'this cluster runs a custom state machine, not the key-value store; use clerk()')
    const { name = CLIENT, ...more } = options
    return this.#client(name, more, (all, dial) => connect(this.#configAddresses, all, dial))
  }

  /**
   * Returns a clerk, which is a low-level client that executes each operation exactly once on the cluster's state
   * machine. Closing the cluster also closes the clerk.
   */
  async clerk(options: EmbeddedConnectOptions = {}): Promise<Clerk> {
    const { name = CLIENT, ...more } = options
    return this.#client(name, more, (all, dial) => connectClerk(this.#configAddresses, all, dial))
  }

  /** Like kill -9: everything that is not on the server's disk is lost. */
  async crash(id: NodeId): Promise<void> {
    await this.#server(id).crash()
  }

  /**
   * Restarts a crashed server from its disk. Resolves when the server has loaded its data. The server then rejoins the
   * group automatically.
   */
  async restart(id: NodeId): Promise<void> {
    await this.#server(id).start()
  }

  /** Pauses a server, like SIGSTOP. */
  async pause(id: NodeId): Promise<void> {
    await this.#server(id).pause()
  }

  /** Resumes a paused server, like SIGCONT. */
  async resume(id: NodeId): Promise<void> {
    await this.#server(id).resume()
  }

  /**
   * Blocks all traffic between the sides, in both directions. Each side lists servers by id and clients by their `name`
   * option. A server or client that is on no side can still reach all sides. Earlier partitions stay in effect.
   */
  async partition(...sides: readonly (readonly string[])[]): Promise<void> {
    this.#refuseClosed()
    if (sides.length < 2)
      throw wrong('INVALID_ARGUMENT', "partition: specify at least two sides, for example ['r1'], ['r2', 'r3']")
    for (const side of sides) for (const id of side) if (!this.#clientNames.has(id)) this.#server(id)
    const twice = sides.flat().find((id, i, all) => all.indexOf(id) !== i)
    if (twice !== undefined) throw wrong('INVALID_ARGUMENT', `partition: ${twice} is on two sides`)
    this.#network.partition(sides)
  }

  /** Ends all partitions. */
  async heal(): Promise<void> {
    this.#refuseClosed()
    this.#network.heal()
  }

  /**
   * Moves the group to these members, primary first. Returns the new epoch; fails with CONFLICT if the change is not
   * possible.
   */
  async reconfigure(to: readonly NodeId[], options?: AdminCallOptions): Promise<{ readonly epoch: Epoch }> {
    for (const id of to) this.#replica(id)
    return this.#change((admin) => admin.reconfigure(to, randomId(), options))
  }

  /** Makes a member the primary. Returns the new epoch; fails with CONFLICT if the change is not possible. */
  async handover(to: NodeId, options?: AdminCallOptions): Promise<{ readonly epoch: Epoch }> {
    this.#replica(to)
    return this.#change((admin) => admin.handover(to, randomId(), options))
  }

  /**
   * Moves the store's time forward, as if all clients had been frozen for that long. Before the call resolves, keys,
   * locks, sessions and idempotency keys that are due have expired, and the timers of state machines have fired in
   * order. This process's clients have caught up, no call fails, and no failover follows. Fails with UNAVAILABLE if a group has no primary for 30 s.
   */
  async advance(duration: Duration, options: AdvanceOptions = {}): Promise<void> {
    this.#refuseClosed()
    checkOptions(options, ADVANCE_OPTIONS, 'advance')
    if (![true, false, undefined].includes(options.keepAlive))
      throw wrong('INVALID_ARGUMENT', 'advance: keepAlive must be true or false')
    const ms = parseDuration(duration)
    if (ms === undefined || ms > MAX_TTL_MS) {
      const message = `advance: ${shownDuration(duration)} is not a duration of up to ten years, such as 500 or '1h'`
      throw wrong('INVALID_ARGUMENT', message)
    }
    const advanced = this.#advancing.then(() => this.#advance(Math.ceil(ms), options))
    this.#advancing = advanced.catch(() => undefined)
    await advanced
  }

  #advance(ms: number, options: AdvanceOptions): Promise<void> {
    const groups = this.#settings.groups.map(({ name, replicas }) => ({
      name,
      replicas: replicas.map((id) => this.#server(id)),
    }))
    const check = (): void => this.#refuseClosed()
    return advance({ network: this.#network, groups, clients: this.#clients, timeoutMs: ANSWER_MS, check }, ms, options)
  }

  /** The status of the first group, its replicas and the config servers, as they report it. */
  async status(options?: AdminCallOptions): Promise<EmbeddedStatus> {
    // Leave out the servers of additional groups, because they refuse requests for the first group.
    const others = this.#settings.groups.slice(1).flatMap(({ replicas }) => replicas)
    const servers = this.#servers.filter(({ id }) => !others.includes(id))
    return this.#asking((admin) => statusOf(admin, servers, options))
  }

  /**
   * Closes all clients and stops all servers, leaving nothing open. If a server had stopped unexpectedly before, the
   * call rejects with that server's error.
   */
  close(): Promise<void> {
    return (this.#closing ??= this.#closeOnce())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #closeOnce(): Promise<void> {
    this.#ending.abort()
    for (const admin of this.#admins) admin.close()
    await Promise.all([...this.#clients.keys()].map((client) => client.close()))
    this.#network.heal()
    await Promise.all(this.#servers.map((server) => server.stop()))
    const failed = this.#servers.filter(({ failure }) => failure !== undefined)
    if (failed.length === 0) return
    const message = failed.map(({ id, failure }) => `${id} stopped unexpectedly: ${failure}`).join('; ')
    throw new CoppiceError(message, { code: 'INTERNAL', outcome: 'unknown' })
  }

  async #client<T extends Db | Clerk, O extends ConnectOptions>(
    name: string,
    options: O,
    open: (options: O, dial: Dial) => Promise<T>,
  ): Promise<T> {
    this.#refuseClosed()
    if (this.#servers.some(({ id }) => id === name) || name === OPERATOR)
      throw wrong('INVALID_ARGUMENT', `a client cannot be named ${name}, because a server has that id`)
    this.#clientNames.add(name)
    const { signal } = this.#ending
    // Combine only a real AbortSignal with the cluster's signal. Any other value is passed on unchanged, so that `open`
    // rejects it.
    const both = typeof options.signal?.addEventListener === 'function' ? eitherOf(signal, options.signal) : undefined
    try {
      const client = await open(
        { silence: SILENCE, ...options, signal: both?.signal ?? options.signal ?? signal },
        this.#network.dialOf(name),
      )
      // The cluster was closed just as the client connected.
      if (signal.aborted) await client.close()
      else this.#clients.set(client, name)
      return client
    } catch (error) {
      this.#refuseClosed()
      throw error
    } finally {
      both?.forget()
    }
  }

  async #change(ask: (admin: AdminClient) => Promise<AdminResult>): Promise<{ epoch: Epoch }> {
    const { ok, message, epoch } = await this.#asking(ask)
    if (!ok) throw wrong('CONFLICT', message)
    return { epoch }
  }

  /** Runs admin requests, which are aborted when the cluster is closed. */
  async #asking<T>(ask: (admin: AdminClient) => Promise<T>): Promise<T> {
    this.#refuseClosed()
    const admin = connectAdmin(this.#configAddresses, { timeout: ANSWER_MS }, this.#network.dialOf(OPERATOR))
    this.#admins.add(admin)
    try {
      return await ask(admin)
    } catch (error) {
      this.#refuseClosed()
      throw error
    } finally {
      this.#admins.delete(admin)
      admin.close()
    }
  }

  get #configAddresses(): string[] {
    return this.#servers.filter(({ kind }) => kind === 'config').map(({ address }) => address)
  }

  #replica(id: NodeId): void {
    if (this.#server(id).kind !== 'replica') throw wrong('INVALID_ARGUMENT', `${id} is a config server, not a replica`)
  }

  #server(id: NodeId): Server {
    this.#refuseClosed()
    const server = this.#servers.find((each) => each.id === id)
    if (server !== undefined) return server
    throw wrong('NOT_FOUND', `there is no server ${id}; the cluster has ${this.ids.join(', ')}`)
  }

  #refuseClosed(): void {
    if (this.#closing !== undefined) throw wrong('CLOSED', 'the cluster is closed; start another one')
  }
}

function wrong(code: ErrorCode, message: string): CoppiceError {
  return new CoppiceError(message, { code, outcome: 'not-applied' })
}

/**
 * Returns a signal that is aborted as soon as either input signal is aborted. `forget` removes the listeners from the
 * input signals.
 */
function eitherOf(own: AbortSignal, given: AbortSignalLike): { signal: AbortSignal; forget: () => void } {
  const controller = new AbortController()
  const listened = [own, given].map((signal) => {
    const end = (): void => controller.abort(signal.reason)
    if (signal.aborted) end()
    return whenAborted(signal, end)
  })
  const forget = (): void => {
    for (const stopListening of listened) stopListening()
  }
  return { signal: controller.signal, forget }
}
