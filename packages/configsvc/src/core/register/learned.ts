// The newest register values that this server knows to be chosen. A server without a vote (removed, not added yet, or
// with an unknown store) asks the other config servers for these values (PROTOCOL P6).
import { DEFAULT_GROUP } from '@coppice/protocol'
import type { ClusterId, ConfigState, ConfigToConfig, GroupName, NodeId } from '@coppice/protocol'
import { lacksEpochOf } from './forks.ts'

type Question = Extract<ConfigToConfig, { kind: 'askChosen' }>
type Answer = Extract<ConfigToConfig, { kind: 'chosen' }>

export class Learned {
  readonly #byGroup = new Map<GroupName, ConfigState>()

  get groups(): readonly GroupName[] {
    return [...this.#byGroup.keys()]
  }
  /** The value of `main`, which lists the voters. */
  get main(): ConfigState | undefined {
    return this.#byGroup.get(DEFAULT_GROUP)
  }
  of(group: GroupName): ConfigState | undefined {
    return this.#byGroup.get(group)
  }

  /** Stores a chosen value if it is newer than the known value of its group. Returns whether the value was stored. */
  learn(value: ConfigState): boolean {
    const known = this.#byGroup.get(value.group)
    if (known !== undefined && known.version >= value.version) return false
    this.#byGroup.set(value.group, value)
    return true
  }

  /** M6: forgets the known value of a group if it belongs to another history than the current leader's value. */
  forgetForked(current: ConfigState): void {
    const known = this.#byGroup.get(current.group)
    if (known !== undefined && known !== current && lacksEpochOf(known, current) && lacksEpochOf(current, known))
      this.#byGroup.delete(current.group)
  }

  question(): Question {
    return { kind: 'askChosen', known: [...this.#byGroup.values()].map((v) => [v.group, v.version]) }
  }

  /** The values that are newer than `known`, or undefined if there are none. */
  answer(known: Question['known'], leader: NodeId): Answer | undefined {
    const versions = new Map(known)
    const values = [...this.#byGroup.values()].filter((v) => v.version > (versions.get(v.group) ?? 0))
    return values.length === 0 && leader === '' ? undefined : { kind: 'chosen', leader, values }
  }

  /**
   * The answer to a candidate that is not a voter. It contains only the value of `main`, which is enough to show the
   * candidate that it has no vote.
   */
  refusal(leader: NodeId): Answer | undefined {
    return this.main === undefined ? undefined : { kind: 'chosen', leader, values: [this.main] }
  }

  /** The values that belong to this cluster. A server that does not know its cluster yet passes ''. */
  ofCluster(values: readonly ConfigState[], clusterId: ClusterId): readonly ConfigState[] {
    return values.filter((v) => clusterId === '' || v.clusterId === clusterId)
  }
}
