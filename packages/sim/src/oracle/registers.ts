// Determines from the config servers' disks alone which values Paxos has chosen. Each value lists its voting config
// servers. The value is chosen once a majority of those servers has durably accepted it in one ballot. This file checks
// agreement while the voters change (P1–P3, P6), and checks the chain of epochs (I1).
import type { Accepted, Ballot, ConfigState, Epoch, NodeId, StoreId } from '@coppice/protocol'
import { compareBallots } from '@coppice/configsvc'
import { check } from '../kernel/violation.ts'

interface Vote {
  readonly value: string
  readonly stores: Set<StoreId>
  chosen: boolean
}
interface Chosen {
  readonly value: string
  /** The lowest ballot in which the value was chosen. */
  readonly ballot: Ballot
}

export class Registers {
  readonly #votes = new Map<string, Vote>()
  readonly #texts = new WeakMap<ConfigState, string>()
  readonly #chosenByVersion = new Map<number, Chosen>()
  readonly #begun = new Set<string>()
  readonly #heldByStore = new Map<StoreId, number>()
  /** Newest chosen value. */
  newest: ConfigState | undefined
  /** The number of chosen values whose config servers differ from those of the previous value. */
  changes = 0
  /** First chosen value of each epoch that became active. */
  readonly activations = new Map<Epoch, ConfigState>()
  /**
   * For each reconfiguration attempt, the previous epoch according to the attempt's ENTER message. The key consists of
   * the new epoch and its checkpointId.
   */
  readonly #prevByAttempt = new Map<string, Epoch>()

  get epoch(): Epoch {
    return this.newest?.epoch ?? 0
  }

  enterSent(epoch: Epoch, checkpointId: string, prev: Epoch): void {
    this.#prevByAttempt.set(`${epoch}/${checkpointId}`, prev)
  }

  /** Called when a config server regards this value as chosen. Checks that the voters' disks confirm the choice. */
  learned(id: NodeId, value: ConfigState): void {
    if (!value.configServers.some((voter) => voter.id === id)) return
    const { version } = value
    const chosen = this.#chosenByVersion.get(version)
    check(chosen !== undefined && chosen.value === this.#textOf(value), 'P1', () => {
      return `${id} takes version ${version} for chosen, which no majority of its config servers holds`
    })
  }

  /**
   * Called when a config server has durably accepted a value in this store. Returns the value if the acceptance made a
   * new epoch active.
   */
  accepted(store: StoreId, accepted: Accepted): ConfigState | undefined {
    const { ballot, version, value } = accepted
    this.#heldByStore.set(store, Math.max(version, this.#heldByStore.get(store) ?? 0))
    // The copy of a server that is joining or has left counts for nothing.
    if (!value.configServers.some((voter) => voter.storeId === store)) return undefined
    const key = `${ballot.round}/${ballot.node}/${version}`
    const text = this.#textOf(value)
    this.#begins(ballot, version, text)
    let vote = this.#votes.get(key)
    if (vote === undefined) {
      vote = { value: text, stores: new Set(), chosen: false }
      this.#votes.set(key, vote)
    }
    check(vote.value === text, 'P1', () => `two values in ballot ${key}: ${vote.value} and ${text}`)
    vote.stores.add(store)
    const { stores } = vote
    if (
      vote.chosen ||
      value.configServers.filter((s) => stores.has(s.storeId)).length * 2 <= value.configServers.length
    )
      return undefined
    vote.chosen = true
    return this.#chosen(ballot, version, value, text)
  }

  /** Checks P2: a ballot's first proposal must not lose or replace any value that was chosen in a lower ballot. */
  #begins(ballot: Ballot, version: number, text: string): void {
    const name = `${ballot.round}/${ballot.node}`
    if (this.#begun.has(name)) return
    this.#begun.add(name)
    for (let v = this.newest?.version ?? 0; v > 0; v--) {
      const before = this.#chosenByVersion.get(v)
      if (before === undefined || compareBallots(before.ballot, ballot) >= 0) continue
      check(version >= v, 'P2', () => {
        return `ballot ${name} begins at version ${version}, and version ${v} was chosen before it: it is lost`
      })
      check(version > v || text === before.value, 'P3', () => {
        return `ballot ${name} begins with another version ${version} than the one that was chosen: ${text}`
      })
      return
    }
  }

  /** Values are shared between simulated hosts, so each one is serialized only once. */
  #textOf(value: ConfigState): string {
    let text = this.#texts.get(value)
    if (text === undefined) {
      text = jsonOf(value)
      this.#texts.set(value, text)
    }
    return text
  }

  #chosen(ballot: Ballot, version: number, value: ConfigState, text: string): ConfigState | undefined {
    const before = this.#chosenByVersion.get(version)
    check(before === undefined || before.value === text, 'P3', () => {
      return `version ${version} chosen twice: ${before!.value} and ${text}`
    })
    if (before !== undefined) {
      if (compareBallots(ballot, before.ballot) < 0) this.#chosenByVersion.set(version, { value: text, ballot })
      return undefined
    }
    this.#chosenByVersion.set(version, { value: text, ballot })
    const old = this.newest
    check(old === undefined || version > old.version, 'P3', () => `version ${version} chosen after ${old!.version}`)
    check(old === undefined || value.epoch >= old.epoch, 'I1', () => `epoch ${value.epoch} chosen after ${old!.epoch}`)
    if (old !== undefined) this.#changed(old, value)
    this.newest = value
    if (value.epoch === (old?.epoch ?? 0)) return undefined
    const prev = this.#prevByAttempt.get(`${value.epoch}/${value.checkpointId}`)
    check(prev === (old?.epoch ?? 0), 'I1', () => {
      return `epoch ${value.epoch} grew out of epoch ${prev}, active before it was ${old?.epoch}`
    })
    check(value.reservedEpoch >= value.epoch, 'I1', () => `epoch ${value.epoch} is active but was never reserved`)
    this.activations.set(value.epoch, value)
    return value
  }

  /**
   * Checks P6: config servers are added or removed one at a time, so that the old and new majorities intersect. A new
   * server must already hold the chosen value, and must have an id that was never used.
   */
  #changed(old: ConfigState, value: ConfigState): void {
    const has = (s: ConfigState, store: StoreId): boolean => s.configServers.some((c) => c.storeId === store)
    const added = value.configServers.filter((c) => !has(old, c.storeId))
    const removed = old.configServers.filter((c) => !has(value, c.storeId))
    if (added.length + removed.length === 0) return
    this.changes++
    check(added.length + removed.length === 1, 'P6', () => {
      return `version ${value.version} changes ${added.length + removed.length} config servers at once`
    })
    for (const { id, storeId } of added) {
      check((this.#heldByStore.get(storeId) ?? 0) >= old.version, 'P6', () => `${id} votes with an empty store`)
      check(!old.formerConfigServers.includes(id), 'P6', () => `${id} votes again under its former id`)
    }
  }
}

/** Sorts the fields, because decoding a value may change their order. */
function jsonOf(value: object): string {
  return JSON.stringify(Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))))
}
