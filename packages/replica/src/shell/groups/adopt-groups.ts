// Makes a starting replica host the additional groups that its peers host. A new host, or a host that was down when a
// group was created, can then replace a member of every group. A standby never stops looking, because a
// recovery from it would lose a group that was created while its link was down (F7).
import type { GroupHere, GroupName, GroupSpec, Liveness, ServerEntry } from '@coppice/protocol'
import { registeredReplicas } from '@coppice/protocol/internal/helpers'
import { clearTimeout, setTimeout, type Connect, type Timer } from '@coppice/runtime'
import { askRoute } from '@coppice/runtime/internal/routes'
import type { Logger } from '@coppice/runtime/server'

const FIRST_RETRY_MS = 250
const MAX_RETRY_MS = 30_000
/** A standby looks for new groups at this interval. */
const STANDBY_POLL_MS = 10_000
const ASK_TIMEOUT_MS = 5_000

export interface AdoptionPorts {
  /** The config leader's view; undefined while no leader can be reached. */
  liveness(): Promise<Liveness | undefined>
  /** The other replicas of this process's first group; undefined until this replica has registered there. */
  peers(): Promise<readonly ServerEntry[] | undefined>
  isStandby(): boolean
  hosted(): readonly GroupName[]
  host(group: GroupName, spec: GroupSpec): Promise<void>
  readonly connect: Connect
  readonly logger: Logger
}

export class GroupAdoption {
  readonly #firstGroup: GroupName
  readonly #ports: AdoptionPorts
  /** The last failure of each group, so that a failure that repeats is logged once. */
  readonly #failures = new Map<GroupName, string>()
  #timer: Timer | undefined
  #isStopped = false
  /** Whether the last look found no group left to adopt. */
  #isDone = false

  constructor(firstGroup: GroupName, ports: AdoptionPorts) {
    this.#firstGroup = firstGroup
    this.#ports = ports
    this.#schedule(FIRST_RETRY_MS)
  }

  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
  }

  #schedule(delayMs: number): void {
    const attempt = async (): Promise<void> => {
      const isStandby = this.#ports.isStandby()
      if (isStandby || !this.#isDone)
        this.#isDone = await this.#adoptMissing().catch((error: Error) => {
          this.#ports.logger.debug('cannot look for additional groups yet', { reason: error.message })
          return false
        })
      // Any replica may become a standby.
      const longestMs = isStandby ? STANDBY_POLL_MS : MAX_RETRY_MS
      if (!this.#isStopped) this.#schedule(this.#isDone ? longestMs : Math.min(delayMs * 2, longestMs))
    }
    this.#timer = setTimeout(() => void attempt(), delayMs).unref()
  }

  /** Resolves with true when no group is left to adopt. */
  async #adoptMissing(): Promise<boolean> {
    const peers = await this.#ports.peers()
    const liveness = peers === undefined ? undefined : await this.#ports.liveness()
    if (peers === undefined || liveness === undefined) return false
    const hosted = this.#ports.hosted()
    const missing = Object.entries(liveness.groups).filter(([group]) => !hosted.includes(group))
    // Groups that run on dedicated servers are not adopted.
    const shared = missing.filter(([, view]) => peers.some(({ id }) => registeredReplicas(view).includes(id)))
    if (this.#isDone && shared.length === 0) return true
    const answers = await Promise.allSettled(peers.map((peer) => this.#additionalGroupsOf(peer)))
    const known = answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []))
    // A peer that was just restored from a backup may host groups that it has not registered yet, so every running peer
    // must have answered. Until the first group has members, that peer may not have registered at all.
    const { members = [], down = [] } = liveness.groups[this.#firstGroup] ?? {}
    const hasHeardAll = peers.every(({ id }, i) => answers[i]!.status === 'fulfilled' || down.includes(id))
    let isDone =
      members.length > 0 &&
      hasHeardAll &&
      known.every(({ group }) => hosted.includes(group) || shared.some(([name]) => name === group))
    for (const [group] of shared) {
      // Take the group's settings only from a peer on which the group is running. A peer that cannot start the group
      // may not know which state machine the group uses.
      const spec = known.find((each) => each.group === group && each.problem === undefined)
      if (this.#isStopped) break
      if (spec === undefined || !(await this.#adopt(spec))) isDone = false
    }
    return isDone
  }

  async #additionalGroupsOf({ address }: ServerEntry): Promise<readonly GroupHere[]> {
    return (await askRoute(address, '/groups', this.#ports.connect, { withinMs: ASK_TIMEOUT_MS })).slice(1)
  }

  async #adopt(hosted: GroupHere): Promise<boolean> {
    const { group, problem: _, ...spec } = hosted
    try {
      await this.#ports.host(group, spec)
      return true
    } catch (error) {
      const { message } = error as Error
      if (!this.#isStopped && this.#failures.get(group) !== message)
        this.#ports.logger.warn(`cannot host group ${group} yet, and will keep trying: ${message}`)
      this.#failures.set(group, message)
      return false
    }
  }
}
