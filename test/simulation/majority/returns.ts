// Checks that a whole group does not move back to a host that keeps failing (PROTOCOL 2.8, S5).
import type { Cause, ConfigState, NodeId } from '@coppice/protocol'
import { check } from '@coppice/sim/internal/kit'
import type { Fleet } from './fleet.ts'

/** The time for which a spare keeps the place of a host after that host's second failure, in ms. */
const FIRST_HOLD_MS = 60_000

interface Failure {
  readonly leader: NodeId
  readonly group: string
  readonly id: NodeId
  readonly at: number
}

export class Returns {
  readonly #fleet: Fleet
  /** The failures since the last election and the last request of an operator. */
  #failures: Failure[] = []
  #tooEarly: string | undefined

  constructor(fleet: Fleet) {
    this.#fleet = fleet
    fleet.onEvent = (id, name, fields) => this.#onEvent(id, name, fields)
  }

  check(): void {
    check(this.#tooEarly === undefined, 'moved-back', () => this.#tooEarly!)
  }

  /** The longest time for which a spare may keep the place of this replica, in ms. */
  longestHoldMs(group: string, id: NodeId): number {
    const all = removals(this.#fleet.chosen(group), ['failover', 'restore'])
    const times = all.filter((removal) => removal.id === id).length
    return times < 2 ? 0 : FIRST_HOLD_MS * 2 ** (times - 2)
  }

  #onEvent(leader: NodeId, name: string, fields: Readonly<Record<string, unknown>>): void {
    if (name === 'leaderElected' || name === 'adminAnswered') this.#failures = []
    if (name !== 'attemptActivated' && name !== 'attemptBegun') return
    const { now } = this.#fleet.kernel
    const group = String(fields['group'])
    const state = this.#fleet.hostOf(leader).config.view?.chosen(group)
    if (name === 'attemptActivated') {
      for (const { id, epoch } of removals(state, ['failover']))
        if (epoch === fields['epoch']) this.#failures.push({ leader, group, id, at: now })
      return
    }
    const next = fields['next'] as readonly NodeId[]
    // A host may take a vacant place, or that of a full member.
    if (fields['cause'] !== 'restore' || next.length !== state?.members.length) return
    if (this.#fleet.hosts.some(({ isFull }) => isFull)) return
    for (const id of next.filter((each) => !state.members.includes(each))) {
      const own = this.#failures.filter((each) => each.leader === leader && each.group === group && each.id === id)
      if (own.length > 1 && now - own.at(-1)!.at < FIRST_HOLD_MS)
        this.#tooEarly ??= `${group} has moved back to ${id} soon after ${own.length} failures`
    }
  }
}

/** The members that epochs with one of these causes have left out. */
function removals(state: ConfigState | undefined, causes: readonly Cause[]): { id: NodeId; epoch: number }[] {
  return (state?.history ?? []).flatMap(({ epoch, members, cause }, i, history) => {
    const before = causes.includes(cause) ? (history[i - 1]?.members ?? []) : []
    return before.filter((id) => !members.includes(id)).map((id) => ({ id, epoch }))
  })
}
