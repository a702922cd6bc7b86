// A rolling restart as `coppice restart` does it. Servers restart one at a time, each while the cluster is healthy:
// first the config servers with the leader last, then the backups, and finally the primary after a handover.
import type { NodeId } from '@coppice/protocol'
import { type Cluster, type Host, check } from '@coppice/sim/internal/kit'
import { START_MS, scenario } from '../kit/scenario.ts'
import type { Scenario } from '../kit/scenario.ts'

/**
 * The longest allowed pause of writes in a planned change, in ms. The time is enough for some messages and disk writes,
 * but not for a lease or a failure timeout to expire.
 */
const PAUSE_MS = 150
const POLL_MS = 20
const LEAVE_MS = 5_000
const END_MS = 30_000

class RollingRestart {
  readonly #c: Cluster
  readonly #before: readonly NodeId[]
  readonly #epoch: number

  readonly #onEnd: () => void

  constructor(cluster: Cluster, onEnd: () => void) {
    this.#c = cluster
    this.#onEnd = onEnd
    const { members, epoch } = cluster.oracle.registers.newest!
    this.#before = members
    this.#epoch = epoch
  }

  get #members(): readonly NodeId[] {
    return this.#c.oracle.registers.newest!.members
  }

  configServers(remaining: readonly Host[] = this.#c.configs): void {
    const { leader } = this.#c
    const next = remaining.find((host) => host !== leader) ?? remaining[0]
    if (next === undefined) return this.members(this.#before)
    next.crash()
    this.#c.crashes++
    this.#startAgain(next, () => this.configServers(remaining.filter((host) => host !== next)))
  }

  members(remaining: readonly NodeId[]): void {
    const c = this.#c
    if (remaining.length === 0) return this.#judge()
    const backup = this.#members.slice(1).find((id) => remaining.includes(id))
    const next = c.replicas.find(({ id }) => id === (backup ?? remaining[0]))!
    const leave = (): void => {
      next.leave(LEAVE_MS)
      c.crashes++
      this.#startAgain(next, () => this.members(remaining.filter((id) => id !== next.id)))
    }
    if (backup !== undefined) return leave()
    c.requestHandover(c.replicas.find(({ id }) => id === this.#members[1])!)
    this.#when(() => this.#members[0] !== next.id, leave)
  }

  #startAgain(host: Host, then: () => void): void {
    if (host.alive) return void this.#c.kernel.after(POLL_MS, () => this.#startAgain(host, then))
    this.#c.kernel.after(this.#c.random.between(100, 1_500), () => {
      host.start()
      this.#when(() => true, then)
    })
  }

  /** Calls `then` once the cluster is healthy and `condition` holds. */
  #when(condition: () => boolean, then: () => void): void {
    this.#c.kernel.after(POLL_MS, () => (isWhole(this.#c) && condition() ? then() : this.#when(condition, then)))
  }

  /**
   * Checks that no spare replaced a returning member, no member was declared failed, and no change paused writes for
   * long.
   */
  #judge(): void {
    const c = this.#c
    const changes = c.oracle.registers.newest!.history.filter(({ epoch }) => epoch > this.#epoch)
    const causes = changes.map(({ cause }) => cause).join()
    const expected = ['leave,restore', 'leave,restore', 'operator', 'leave,restore'].join()
    check(causes === expected, 'scenario', () => `changes: ${changes.map(({ detail }) => detail).join('; ')}`)
    const members = [...this.#members].sort().join()
    check(members === [...this.#before].sort().join(), 'scenario', () => `the members are ${members}`)
    for (const { detail, writePauseMs, catchUp } of changes) {
      check(
        writePauseMs === null || writePauseMs < PAUSE_MS,
        'scenario',
        () => `${detail}: writes paused for ${writePauseMs} ms`,
      )
      check(!catchUp.some(({ how }) => how === 'full'), 'scenario', () => `${detail}: somebody needed the whole state`)
    }
    this.#onEnd()
  }
}

function isWhole(c: Cluster): boolean {
  const chosen = c.oracle.registers.newest
  if (c.leader === undefined || chosen?.members.length !== c.plan.wanted) return false
  return chosen.members.every((id) => {
    const view = c.replicas.find((r) => r.id === id)?.view
    return view?.meta.epoch === chosen.epoch && view.activated
  })
}

export const ROLLING_SCENARIOS: readonly Scenario[] = [
  scenario(
    'rolling-restart',
    (c) => {
      let ended = false
      c.kernel.at(START_MS, () => new RollingRestart(c, () => (ended = true)).configServers())
      c.kernel.at(END_MS, () => check(ended, 'scenario', () => 'the rolling restart did not end'))
    },
    { healMs: END_MS + 100, spares: 1, minLogBytesKept: 64_000 },
  ),
]
