// Counts the operations that this primary has admitted, by the zone of their clerks. Only zones that contain a member
// are reported, because the primary role can move only to a member.
import type { ConnectionId, Millis, ZoneWrites } from '@coppice/protocol'
import type { Services } from '../../services/services.ts'
import { REPORTS } from '../../tuning.ts'

type Needs = Pick<Services, 'role' | 'step'>

interface Tally {
  zone: string
  operations: number
}

export class WritesByZone {
  readonly #s: Needs
  readonly #tallyByConnection = new Map<ConnectionId, Tally>()
  /** The counts of connections that have closed or have changed their zone. */
  readonly #past = new Map<string, number>()
  #reportedAt: Millis = -Infinity

  constructor(s: Needs) {
    this.#s = s
  }

  /** Records the zone that this connection's clerk has declared. */
  onZone(connection: ConnectionId, zone: string): void {
    const tally = this.#tallyByConnection.get(connection)
    if (tally?.zone === zone) return
    if (tally !== undefined) this.#keep(tally)
    this.#tallyByConnection.set(connection, { zone, operations: 0 })
  }

  /** Counts admitted operations for the connection's zone. Operations of a clerk without a zone are not counted. */
  admitted(connection: ConnectionId, operations: number): void {
    const tally = this.#tallyByConnection.get(connection)
    if (tally !== undefined) tally.operations += operations
  }

  clientGone(connection: ConnectionId): void {
    const tally = this.#tallyByConnection.get(connection)
    if (tally === undefined) return
    this.#tallyByConnection.delete(connection)
    this.#keep(tally)
  }

  /** Resets the counts when this server becomes the primary of a new epoch. */
  begin(): void {
    this.#past.clear()
    for (const tally of this.#tallyByConnection.values()) tally.operations = 0
    this.#reportedAt = -Infinity
  }

  /** Returns the counts for the next report, or undefined if none are due. */
  due(): ZoneWrites[] | undefined {
    const s = this.#s
    const { mode, windowMs } = s.role.params.affinity
    if (mode === 'off' || !s.role.leading || s.step.now - this.#reportedAt < windowMs / REPORTS.reportsPerWindow)
      return undefined
    this.#reportedAt = s.step.now
    return this.counted
  }

  /** The counts since this replica became the primary, for each zone that has a member. */
  get counted(): ZoneWrites[] {
    const operationsByZone = new Map<string, number>()
    for (const zone of this.#zones()) operationsByZone.set(zone, this.#past.get(zone) ?? 0)
    for (const { zone, operations } of this.#tallyByConnection.values()) {
      const before = operationsByZone.get(zone)
      if (before !== undefined) operationsByZone.set(zone, before + operations)
    }
    return [...operationsByZone].map(([zone, operations]) => ({ zone, operations }))
  }

  // Saves the count of a connection that has closed or changed its zone. Only zones that contain a member are kept, so
  // that clerks cannot make the map grow without bound.
  #keep({ zone, operations }: Tally): void {
    if (operations > 0 && this.#zones().has(zone)) this.#past.set(zone, (this.#past.get(zone) ?? 0) + operations)
  }

  #zones(): ReadonlySet<string> {
    const { members = [], servers = [] } = this.#s.role.configuration ?? {}
    const zones = new Set<string>()
    for (const { id, zone } of servers) if (zone !== undefined && zone !== '' && members.includes(id)) zones.add(zone)
    return zones
  }
}
