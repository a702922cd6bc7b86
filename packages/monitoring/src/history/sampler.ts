// Samples a replica's statistics once a second, for the dashboard's charts.
import type { Index, ReplicaStats } from '@coppice/protocol'
import type { EntryAge } from '@coppice/protocol/internal/helpers'
import { monotonicMs, wallMs } from '@coppice/runtime'
import type { ObservedServer } from '@coppice/runtime/server'
import { COLUMNS, rowOf } from './columns.ts'
import { entryAge } from './entry-age.ts'
import { History } from './history.ts'

const EVERY_MS = 1_000

export class Sampler {
  readonly history = new History(COLUMNS.map(({ thinning }) => thinning))
  readonly #server: Pick<ObservedServer, 'figures'>
  #nextMs = 0
  #before: ReplicaStats | undefined
  /** The rows in order, until the next sample. A list of locks asks for many ages at once. */
  #tiers: ReturnType<History['tiers']> | undefined

  constructor(server: Pick<ObservedServer, 'figures'>) {
    this.#server = server
  }

  /** Takes a sample if one is due. The server calls this several times a second. */
  beat(): void {
    const now = monotonicMs()
    if (now < this.#nextMs) return
    // An idle server calls this method less often. Schedule from the previous due time, so that late calls do not
    // stretch the interval.
    this.#nextMs = Math.max(this.#nextMs + EVERY_MS, now + EVERY_MS / 2)
    const { replica } = this.#server.figures()
    // A replica has no statistics while it loads its state.
    if (replica !== undefined) this.history.add(rowOf(wallMs(), replica, this.#before))
    this.#before = replica
    this.#tiers = undefined
  }

  entryAge(index: Index): EntryAge | undefined {
    return entryAge((this.#tiers ??= this.history.tiers()), index, wallMs())
  }
}
