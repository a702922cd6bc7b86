// Makes a starting replica host the additional groups that its peers host. A new host, or a host that was down when a
// group was created, can then replace a member of every group. A standby never stops looking, because a
// recovery from it would lose a group that was created while its link was down (F7).
import type { GroupHere, GroupName, GroupSpec, Liveness, Millis, NodeId, ServerEntry } from '@coppice/protocol'
import { performerOf, registeredReplicas, type Script } from '@coppice/protocol/internal/helpers'

const FIRST_PAUSE_MS = 250
const MAX_PAUSE_MS = 30_000
/** A standby looks for new groups at this interval. */
const STANDBY_PAUSE_MS = 10_000

/** What the adoption asks its process to do. Each effect may fail. */
export interface AdoptionEffects {
  /** Returns the registered replicas of the process's first group. */
  getReplicas(): readonly ServerEntry[]
  /** Returns the config leader's view, or undefined while no leader can be reached. */
  getLiveness(): Liveness | undefined
  /** Returns the groups that this process has. */
  getHosted(): readonly GroupName[]
  /** Returns the additional groups of each peer, or undefined for a peer that does not answer. */
  askPeers(peers: readonly ServerEntry[]): readonly (readonly GroupHere[] | undefined)[]
  host(group: GroupName, spec: GroupSpec): void
  log(level: 'debug' | 'warn', message: string): void
}

type Steps<Result> = Script<AdoptionEffects, Result>
const perform = performerOf<AdoptionEffects>()

/** Decides which groups a replica adopts, and when it looks for them. */
export class Adoption {
  /** The pause before the next look. */
  pauseMs: Millis = FIRST_PAUSE_MS
  readonly #id: NodeId
  readonly #firstGroup: GroupName
  /** The last failure of each group, so that a failure that repeats is logged once. */
  readonly #failures = new Map<GroupName, string>()
  /** Whether the last look found no group left to adopt. */
  #isDone = false

  constructor(id: NodeId, firstGroup: GroupName) {
    this.#id = id
    this.#firstGroup = firstGroup
  }

  /** One look. They go on after the last group has been adopted, because any replica may become a standby. */
  *look(isStandby: boolean): Steps<void> {
    try {
      if (isStandby || !this.#isDone) this.#isDone = yield* this.#adoptMissing()
    } catch (error) {
      this.#isDone = false
      yield* perform('log', 'debug', `cannot look for additional groups yet: ${(error as Error).message}`)
    }
    const longestMs = isStandby ? STANDBY_PAUSE_MS : MAX_PAUSE_MS
    this.pauseMs = this.#isDone ? longestMs : Math.min(this.pauseMs * 2, longestMs)
  }

  /** Returns true if no group is left to adopt. */
  *#adoptMissing(): Steps<boolean> {
    const replicas = yield* perform('getReplicas')
    if (!replicas.some(({ id }) => id === this.#id)) return false
    const peers = replicas.filter(({ id }) => id !== this.#id)
    const liveness = yield* perform('getLiveness')
    if (liveness === undefined) return false
    const hosted = yield* perform('getHosted')
    // Groups that run on dedicated servers are not adopted.
    const missing = Object.entries(liveness.groups)
      .filter(
        ([group, view]) => !hosted.includes(group) && peers.some(({ id }) => registeredReplicas(view).includes(id)),
      )
      .map(([group]) => group)
    if (this.#isDone && missing.length === 0) return true
    const answers = yield* perform('askPeers', peers)
    const known = answers.flatMap((groups) => groups ?? [])
    // A peer that was just restored from a backup may host groups that it has not registered yet, so every running peer
    // must have answered. Until the first group has members, that peer may not have registered at all.
    const { members = [], down = [] } = liveness.groups[this.#firstGroup] ?? {}
    const hasHeardAll = peers.every(({ id }, i) => answers[i] !== undefined || down.includes(id))
    let isDone =
      members.length > 0 && hasHeardAll && known.every(({ group }) => hosted.includes(group) || missing.includes(group))
    for (const group of missing) {
      // Take the group's settings only from a peer on which the group is running. A peer that cannot start the group
      // may not know which state machine the group uses.
      const running = known.find((each) => each.group === group && each.problem === undefined)
      if (running === undefined || !(yield* this.#adopt(running))) isDone = false
    }
    return isDone
  }

  *#adopt(running: GroupHere): Steps<boolean> {
    const { group, problem: _, ...spec } = running
    try {
      yield* perform('host', group, spec)
      return true
    } catch (error) {
      const { message } = error as Error
      if (this.#failures.get(group) !== message)
        yield* perform('log', 'warn', `cannot host group ${group} yet, and will keep trying: ${message}`)
      this.#failures.set(group, message)
      return false
    }
  }
}
