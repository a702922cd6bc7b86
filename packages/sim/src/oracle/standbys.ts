// Checks what standbys promise (PROTOCOL 2.9): I21 who becomes a member, I22 what a standby shows, and I23 up to which
// time it claims to have the writes.
import type { ConfigState, Index, Millis, NodeId } from '@coppice/protocol'
import { claimOf } from '@coppice/replica'
import type { ReplicaHost } from '../hosts/replica-host.ts'
import { check } from '../kernel/violation.ts'

/** A member that is cut off from the config leader needs this long to notice, so a standby's claims may be off by as much. */
const NOTICE_MS = 4_000

export class Standbys {
  /** The replicas that were started as standbys, and that no operator has named as members. */
  readonly barred = new Set<NodeId>()
  readonly #now: () => Millis
  /** The times at which the committed log grew, with its end. */
  readonly #commits: { readonly at: Millis; readonly end: Index }[] = []
  /** The highest index that each store has shown to a client as a standby. */
  readonly #shown = new Map<string, Index>()
  /** The last time that each store has claimed, by its wall clock. */
  readonly #claimed = new Map<string, Millis>()

  constructor(now: () => Millis) {
    this.#now = now
  }

  committed(end: Index): void {
    if (this.barred.size > 0 && end > (this.#commits.at(-1)?.end ?? 0)) this.#commits.push({ at: this.#now(), end })
  }

  activated({ epoch, members }: ConfigState): void {
    const id = members.find((member) => this.barred.has(member))
    check(id === undefined, 'I21', () => `the standby ${id} has become a member of epoch ${epoch} by itself`)
  }

  /** A replica shows the entries below `index`. With `ageMs`, it claims to have the writes of that long ago. */
  shows(host: ReplicaHost, index: Index, ageMs?: Millis): void {
    const { id, store, view } = host
    if (view?.meta.standby === undefined) return
    check(index <= store.end, 'I22', () => `the standby ${id} shows index ${index}, but its disk has only ${store.end}`)
    this.#shown.set(host.storeId, Math.max(index, this.#shown.get(host.storeId) ?? 0))
    if (ageMs !== undefined) this.#checkClaim(host, ageMs, view.nextIndex, 'I22')
  }

  loaded({ id, store, storeId }: ReplicaHost): void {
    const shown = this.#shown.get(storeId) ?? 0
    if (store.meta.standby === undefined) this.#shown.delete(storeId)
    else
      check(
        store.end >= shown,
        'I22',
        () => `the standby ${id} has shown index ${shown}, and goes back to ${store.end}`,
      )
  }

  /** Checks what `coppice recover` would claim about a store whose metadata has just been written. */
  stored(host: ReplicaHost): void {
    const { clock, id, store, storeId } = host
    const { standing, currentAtMs } = claimOf(store.meta, 0)
    if (store.meta.standby === undefined || currentAtMs === this.#claimed.get(storeId)) return
    check(standing === 'standby', 'I23', () => `the standby ${id} could be recovered as a ${standing}`)
    this.#claimed.set(storeId, currentAtMs!)
    this.#checkClaim(host, clock.wall() - currentAtMs!, store.end, 'I23')
  }

  #checkClaim({ clock, id }: ReplicaHost, agoMs: Millis, end: Index, invariant: string): void {
    if (clock.sleeps > 0) return
    // The host's clock may drift.
    const at = this.#now() - 1.1 * agoMs - NOTICE_MS
    const needed = this.#commits.findLast((commit) => commit.at <= at)?.end ?? 0
    check(end >= needed, invariant, () => {
      return `the standby ${id} claims the writes of ${Math.round(agoMs)} ms ago, but ends at ${end} instead of ${needed}`
    })
  }
}
