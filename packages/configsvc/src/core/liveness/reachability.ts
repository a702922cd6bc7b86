// Decides which running servers their peers cannot dial (PROTOCOL 2.8, S8). Links are used in both directions, so a
// server behind a closed firewall takes part like any other, although no client can connect to it.
import { DIAL_FAILURES_VALID_MS, type Millis, type NodeId } from '@coppice/protocol'

/** The first failure may be from before the server started, or be caused by a stall of the witness. */
const FAILURES_IN_A_ROW = 2

/** The config leader's current view of the servers. */
export interface Peers {
  isUp(id: NodeId): boolean
  /** The running replicas on other hosts that dial this server. */
  witnessesOf(id: NodeId): readonly NodeId[]
}

interface Testimony {
  readonly until: Millis
  /** For each server, how many of the witness's last messages have named it while it was up. */
  readonly failures: ReadonlyMap<NodeId, number>
}

export class Reachability {
  readonly #peers: Peers
  readonly #byWitness = new Map<NodeId, Testimony>()

  constructor(peers: Peers) {
    this.#peers = peers
  }

  onDialFailures(now: Millis, witness: NodeId, ids: readonly NodeId[]): void {
    for (const [id, { until }] of this.#byWitness) if (until <= now) this.#byWitness.delete(id)
    const before = this.#byWitness.get(witness)?.failures
    const running = ids.filter((id) => this.#peers.isUp(id))
    const failures = new Map(running.map((id) => [id, (before?.get(id) ?? 0) + 1]))
    if (failures.size === 0) this.#byWitness.delete(witness)
    else this.#byWitness.set(witness, { until: now + DIAL_FAILURES_VALID_MS, failures })
  }

  /** For each of these servers that runs, the running ones that it cannot dial, if there are any. */
  failedDials(now: Millis, servers: readonly NodeId[]): (readonly [NodeId, NodeId[]])[] {
    return [...this.#byWitness].flatMap(([witness, testimony]) => {
      const ids = servers.filter((id) => hasFailed(now, testimony, id) && this.#peers.isUp(id))
      return ids.length > 0 && servers.includes(witness) && this.#peers.isUp(witness) ? [[witness, ids] as const] : []
    })
  }

  /** A majority is required, because a single witness may itself be unable to dial out. */
  isUndialable(now: Millis, id: NodeId): boolean {
    const failing = [...this.#byWitness].flatMap(([witness, testimony]) =>
      hasFailed(now, testimony, id) ? witness : [],
    )
    if (failing.length === 0 || !this.#peers.isUp(id)) return false
    const witnesses = this.#peers.witnessesOf(id)
    return 2 * witnesses.filter((witness) => failing.includes(witness)).length > witnesses.length
  }
}

function hasFailed(now: Millis, { until, failures }: Testimony, id: NodeId): boolean {
  return now < until && (failures.get(id) ?? 0) >= FAILURES_IN_A_ROW
}
