// Reconciles a host with its cluster (PROTOCOL P9). Each look reads the config service's state, starts or stops the
// host's config server, and asks the config service to add the servers that the cluster lacks.
import type { AdminResult, ConfigState, Millis, NodeId } from '@coppice/protocol'
import { hostsThatMayVote, needsConfigServer, performerOf, type Script } from '@coppice/protocol/internal/helpers'
import { nextStep, sizeOf, type GrowthStep } from './growth.ts'
import { common, hasConfigServerIn, type Learned } from './learned.ts'
import type { Machine, MachineServer } from './machine.ts'

/** The pause between two looks while the cluster grows, and afterwards. */
const GROWING_MS = 1_000
const SETTLED_MS = 10_000
/** While its own config server knows of no change, a host asks the config leader only at this interval. */
const UNCHANGED_MS = 300_000

/** A host's knowledge of itself at the start of a look. */
export interface HostFacts {
  readonly now: Millis
  readonly runsConfigServer: boolean
  /** The version of the newest configuration that the host's config server knows, if that is known. */
  readonly configVersion: number | undefined
}

/** The effects that the reconciler asks its host to carry out. Each may fail. */
export interface ReconcilerEffects {
  /** Asks the config leader for the state of the first group. */
  getState(): ConfigState
  /** Asks the replica at this address where the config servers are, for the next `getState`. */
  learnFrom(address: string): void
  /** Returns the ids of those servers that answer at their addresses. */
  findAnswering(role: 'config' | 'replica', servers: readonly MachineServer[]): readonly NodeId[]
  addConfigServer(server: MachineServer, adminId: string): Pick<AdminResult, 'ok' | 'message'>
  addMembers(to: readonly NodeId[], adminId: string): Pick<AdminResult, 'ok' | 'message'>
  saveMachine(machine: Machine): void
  saveLearned(learned: Learned): void
  startConfigServer(machine: Machine): void
  /** Does nothing if the config server does not run. */
  stopConfigServer(): void
  /** Replaces the host's certificates that a dropped CA has issued. */
  replaceOutdatedCertificates(machine: Machine): void
  /** Renews the certificate of a config server without a vote. Unless it `isNeeded`, it also gives up the CA. */
  updateIdleCertificates(machine: Machine, isNeeded: boolean): void
  log(message: string): void
}

type Steps<Result = void> = Script<ReconcilerEffects, Result>
const perform = performerOf<ReconcilerEffects>()

export class Reconciler {
  readonly #describe: (error: unknown) => string
  #machine: Machine
  #lastLogged = ''
  /** Whether this host's config server waits for its vote. */
  #isCandidate = false
  /** The version of the last configuration in which this host had nothing to do, and when to look again regardless. */
  #done: { readonly version: number; readonly until: Millis } | undefined
  /** The version of the configuration at which the certificates of this host were last found usable. */
  #certifiedAt: number | undefined

  /** `describe` returns the text of a failure for the log. */
  constructor(machine: Machine, describe: (error: unknown) => string) {
    this.#describe = describe
    this.#machine = machine
  }

  /** One look at the cluster. Returns the pause until the next one. */
  *look(facts: HostFacts): Steps<Millis> {
    yield* this.#attempt('check the state of the cluster', this.#reconcile(facts))
    return this.#machine.settled && !this.#isCandidate ? SETTLED_MS : GROWING_MS
  }

  *#reconcile({ now, runsConfigServer, configVersion }: HostFacts): Steps {
    // A standby's config server only refers clients to the voters, and learns of no change.
    const version = this.#machine.standby === true ? undefined : configVersion
    // Each request needs a TLS handshake, which costs as much as several seconds of an idle server.
    if (this.#done !== undefined && this.#done.version === version && now < this.#done.until) return
    // This comes first, because outdated certificates may have cost the quorum.
    const isCertified = yield* this.#replaceOutdatedCertificates(version)
    const state = yield* this.#getState()
    const isDemoted = state.demoted?.includes(this.#machine.replica.id) === true
    const machine = yield* this.#updateMachine(state, isDemoted)
    const isNeeded = machine.standby !== true && needsConfigServer(machine.configServer.id, state)
    const isCandidate = isNeeded && !hasConfigServerIn(machine, state.configServers)
    const agreed = common(machine.configServers, state.configServers)
    yield* perform('saveLearned', { configServers: agreed, ...(isCandidate && { isCandidate }) })
    // F8: the URL of applications may name only demoted hosts, whose config servers therefore refer clients to the voters.
    yield* this.#setConfigServer(isDemoted || isNeeded, runsConfigServer)
    const step = nextStep(machine, state, yield* this.#answeringReplicas(state))
    this.#isCandidate = step?.do === 'addConfigServer'
    if (step !== undefined) return yield* this.#grow(step)
    if (machine.settled && isCertified && agreed.length === state.configServers.length)
      this.#done = { version: state.version, until: now + UNCHANGED_MS }
    const [hosts, size] = [hostsThatMayVote(state), sizeOf(state)]
    if (!machine.settled && hosts < size)
      yield* this.#logOnce(`${hosts} of ${size} hosts have joined; the group gets more members when all have joined`)
  }

  /** A rotation reaches every voter, so a voter is checked only after a change of the configuration. */
  *#replaceOutdatedCertificates(version: number | undefined): Steps<boolean> {
    if (version !== undefined && version === this.#certifiedAt) return true
    const replace = perform('replaceOutdatedCertificates', this.#machine)
    const isDone = yield* this.#attempt('replace a certificate of a dropped CA', replace)
    if (isDone) this.#certifiedAt = version
    return isDone
  }

  *#getState(): Steps<ConfigState> {
    try {
      return yield* perform('getState')
    } catch (error) {
      // Every config server may have moved since the last look. The leader tells the replica, which keeps its own list.
      try {
        yield* perform('learnFrom', this.#machine.replica.address)
      } catch {
        throw error
      }
      return yield* perform('getState')
    }
  }

  /** Brings machine.json up to date, and returns its content. */
  *#updateMachine(state: ConfigState, isDemoted: boolean): Steps<Machine> {
    const before = this.#machine
    const isStandby = isDemoted || (before.standby === true && state.promoted?.includes(before.replica.id) !== true)
    const machine: Machine = {
      ...before,
      configServers: yield* this.#locate(state.configServers),
      settled: before.settled || isStandby || state.members.length >= sizeOf(state),
      standby: isStandby ? true : undefined,
    }
    if (JSON.stringify(machine) !== JSON.stringify(before)) yield* perform('saveMachine', machine)
    this.#machine = machine
    return machine
  }

  /**
   * Chooses between two addresses of each config server: the one that the config service reports, and the one that this
   * host has recorded. After a server has moved, an operator may enter its new address on a host before the config
   * service knows that address. The reported address is therefore used only if the server answers there.
   */
  *#locate(reported: readonly MachineServer[]): Steps<MachineServer[]> {
    const otherEntryOf = ({ id, address }: MachineServer): MachineServer | undefined =>
      this.#machine.configServers.find((recorded) => recorded.id === id && recorded.address !== address)
    const servers = reported.map(({ id, address }) => ({ id, address }))
    const disputed = servers.filter((server) => otherEntryOf(server) !== undefined)
    if (disputed.length === 0) return servers
    const answering = yield* perform('findAnswering', 'config', disputed)
    return servers.map((server) => (answering.includes(server.id) ? server : (otherEntryOf(server) ?? server)))
  }

  *#setConfigServer(shouldRun: boolean, isRunning: boolean): Steps {
    const machine = this.#machine
    if (!shouldRun) yield* perform('stopConfigServer')
    else if (isRunning && machine.standby !== true) return
    const update = perform('updateIdleCertificates', machine, shouldRun)
    yield* this.#attempt(`update the idle config server ${machine.configServer.id}`, update)
    if (shouldRun && !isRunning) yield* perform('startConfigServer', machine)
  }

  /** Only the hosts of a growing cluster without a size choose its members, and need to know which replicas answer. */
  *#answeringReplicas(state: ConfigState): Steps<readonly NodeId[]> {
    if (this.#machine.settled || state.size !== undefined) return []
    return yield* perform('findAnswering', 'replica', state.servers)
  }

  *#grow(step: GrowthStep): Steps {
    const result = yield* step.do === 'addMembers'
      ? perform('addMembers', step.to, step.adminId)
      : perform('addConfigServer', this.#machine.configServer, step.adminId)
    // Config servers are added one at a time. If another host's request came first, this host's request fails and is
    // retried later.
    if (!result.ok) yield* this.#logOnce(result.message)
  }

  /** Logs a failure, which must not keep the host from its other work. Returns whether there was none. */
  *#attempt(what: string, work: Steps): Steps<boolean> {
    try {
      yield* work
      return true
    } catch (error) {
      yield* this.#logOnce(`cannot ${what}: ${this.#describe(error)}`)
      return false
    }
  }

  /** Logs a message unless it repeats the last one. */
  *#logOnce(message: string): Steps {
    if (message !== this.#lastLogged) yield* perform('log', message)
    this.#lastLogged = message
  }
}
