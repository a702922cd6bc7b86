// Reconciles a host with its cluster. It periodically reads the config service's state, starts or stops the host's
// config server, and asks the config service to add the servers that the cluster lacks.
import type { AdminClient, GroupView } from '@coppice/clerk'
import type { NodeId } from '@coppice/protocol'
import { hostsThatMayVote, needsConfigServer } from '@coppice/protocol/internal/helpers'
import { askNamedServer } from '../base/ask-server.js'
import { messageOf } from '../base/exit.js'
import { note } from '../base/note.js'
import { HostCertificates } from '../security/certificates/host-certificates.js'
import { nextStep, sizeOf } from './growth.js'
import { recordLearned } from './learned-servers.js'
import { writeMachine } from './machine-file.js'
import type { Machine, MachineServer } from './machine-file.js'
import type { MachineServers } from './servers.js'

const GROWING_MS = 1_000
const SETTLED_MS = 10_000
/** While its own config server knows of no change, a host asks the config leader only at this interval. */
const UNCHANGED_MS = 300_000
/** The timeout of a change, which includes the state transfer to new members. */
const CHANGE_MS = 60_000

export class HostReconciler {
  readonly #dataDir: string
  readonly #servers: MachineServers
  readonly #admin: AdminClient
  #machine: Machine
  #timer: NodeJS.Timeout | undefined
  #stopped = false
  #lastLogged = ''
  /** Whether this host's config server waits for its vote. */
  #isCandidate = false
  /** The version of the last configuration in which this host had nothing to do, and when to look again regardless. */
  #done: { readonly version: number; readonly until: number } | undefined
  /** The version of the configuration at which the certificates of this host were last found usable. */
  #certifiedAt: number | undefined

  constructor(dataDir: string, machine: Machine, servers: MachineServers, admin: AdminClient) {
    this.#dataDir = dataDir
    this.#machine = machine
    this.#servers = servers
    this.#admin = admin
  }

  /** Reconciles now, and periodically until `stop`. */
  start(): void {
    this.#look()
      .catch((error: unknown) => {
        // The shutdown closes the admin client, which fails a pending call.
        if (!this.#stopped) this.#logOnce(`cannot check the state of the cluster: ${messageOf(error)}`)
      })
      .finally(() => {
        if (this.#stopped) return
        this.#timer = setTimeout(
          () => this.start(),
          this.#machine.settled && !this.#isCandidate ? SETTLED_MS : GROWING_MS,
        )
      })
  }

  stop(): void {
    this.#stopped = true
    clearTimeout(this.#timer)
  }

  /** The version of the configuration that this host's config server knows, unless it only refers clients to the voters. */
  get #votersVersion(): number | undefined {
    return this.#machine.standby === true ? undefined : this.#servers.configVersion
  }

  async #look(): Promise<void> {
    // Each request needs a TLS handshake, which costs as much as several seconds of an idle server.
    const done = this.#done
    if (done !== undefined && done.version === this.#votersVersion && performance.now() < done.until) return
    // This comes first, because outdated certificates may have cost the quorum.
    const isCertified = await this.#replaceOutdatedCertificates()
    const { state } = await this.#admin.getGroup().catch(async (error: unknown) => {
      // Every config server may have moved since the last look. The leader tells the replica, which keeps its own list.
      await this.#admin.learnFrom(this.#machine.replica.address).catch(() => Promise.reject(error))
      return this.#admin.getGroup()
    })
    if (this.#stopped) return
    const known = await Promise.all(state.configServers.map((server) => this.#whereIs(server)))
    if (this.#stopped) return
    const size = sizeOf(state)
    const { configServer, replica } = this.#machine
    const isDemoted = state.demoted?.includes(replica.id) === true
    const isStandby = isDemoted || (this.#machine.standby === true && state.promoted?.includes(replica.id) !== true)
    const settled = this.#machine.settled || isStandby || state.members.length >= size
    this.#keep({ ...this.#machine, configServers: known, settled, standby: isStandby ? true : undefined })
    const isNeeded = !isStandby && needsConfigServer(configServer.id, state)
    const hasVote = known.some(({ id }) => id === configServer.id)
    recordLearned(this.#dataDir, known, state.configServers, isNeeded && !hasVote)
    // F8: the URL of applications may name only demoted hosts, whose config servers therefore refer clients to the voters.
    await this.#configServerAsNeeded(isDemoted || isNeeded)
    const step = nextStep(this.#machine, state, await this.#answering(state))
    if (this.#stopped) return
    this.#isCandidate = step?.do === 'addConfigServer'
    if (step === undefined) {
      if (settled && isCertified && known.every(({ address }, i) => address === state.configServers[i]!.address))
        this.#done = { version: state.version, until: performance.now() + UNCHANGED_MS }
      if (!settled && hostsThatMayVote(state) < size)
        this.#logOnce(
          `${hostsThatMayVote(state)} of ${size} hosts have joined; the group gets more members when all have joined`,
        )
      return
    }
    const options = { timeout: CHANGE_MS }
    const result =
      step.do === 'addMembers'
        ? await this.#admin.reconfigure(step.to, step.adminId, options)
        : await this.#admin.changeConfigServers(
            { add: this.#machine.configServer, remove: null },
            step.adminId,
            options,
          )
    // Config servers are added one at a time. If another host's request came first, this host's request fails and is
    // retried later.
    if (!result.ok) this.#logOnce(result.message)
  }

  /**
   * Chooses between two addresses of a config server: the one that the config service reports, and the one that this
   * host has recorded. After a server has moved, an operator may enter its new address on a host before the config
   * service knows that address. The reported address is therefore used only if the server answers there.
   */
  async #whereIs({ id, address }: MachineServer): Promise<MachineServer> {
    const before = this.#machine.configServers.find((each) => each.id === id)
    if (before === undefined || before.address === address) return { id, address }
    const answer = await askNamedServer(this.#admin, 'config', { id, address })
    return 'silence' in answer ? before : { id, address }
  }

  async #configServerAsNeeded(needed: boolean): Promise<void> {
    if (!needed) await this.#servers.stopConfigServer()
    else if (this.#servers.runsConfigServer && this.#machine.standby !== true) return
    const { id } = this.#machine.configServer
    await this.#withCertificates(`update the idle config server ${id}`, async (certificates, voters) => {
      try {
        await certificates.renewIdle(voters)
      } finally {
        if (!needed) await certificates.giveUpCa(voters)
      }
    })
    if (needed && !this.#stopped && !this.#servers.runsConfigServer)
      await this.#servers.startConfigServer(this.#machine)
  }

  /** A rotation reaches every voter, so a voter is checked only after a change of the configuration. */
  async #replaceOutdatedCertificates(): Promise<boolean> {
    const version = this.#votersVersion
    if (version !== undefined && version === this.#certifiedAt) return true
    const isDone = await this.#withCertificates('replace a certificate of a dropped CA', (certificates, voters) =>
      certificates.replaceOutdated(voters, this.#servers.idleAddress(this.#machine)),
    )
    if (isDone) this.#certifiedAt = version
    return isDone
  }

  /** Logs a failure, which must not keep the host from its other work. Resolves with whether there was none. */
  async #withCertificates(
    what: string,
    work: (certificates: HostCertificates, voters: readonly string[]) => Promise<void>,
  ): Promise<boolean> {
    try {
      const certificates = HostCertificates.open(this.#dataDir, this.#machine)
      const voters = this.#machine.configServers.map(({ address }) => address)
      if (certificates !== undefined) await work(certificates, voters)
      return true
    } catch (error) {
      this.#logOnce(`cannot ${what}: ${(error as Error).message}`)
      return false
    }
  }

  async #answering(state: GroupView['state']): Promise<NodeId[]> {
    if (this.#machine.settled || state.size !== undefined) return []
    const answers = await Promise.all(
      state.servers.map(async ({ id, address }) => {
        return 'silence' in (await askNamedServer(this.#admin, 'replica', { id, address })) ? [] : [id]
      }),
    )
    return answers.flat()
  }

  #keep(machine: Machine): void {
    if (JSON.stringify(machine) !== JSON.stringify(this.#machine)) writeMachine(this.#dataDir, machine)
    this.#machine = machine
  }

  /** Logs a message unless it repeats the last one. */
  #logOnce(message: string): void {
    if (message !== this.#lastLogged) note(message)
    this.#lastLogged = message
  }
}
