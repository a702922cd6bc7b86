// Determines which acknowledged writes the store of a single surviving replica is guaranteed to hold (PROTOCOL P8).
// `coppice recover` prints the result, and the simulator compares the result with the committed log after every durable
// write.
import { lastOf, type Epoch, type Millis } from '@coppice/protocol'
import type { ReplicaMeta } from '../stored.ts'

/** Describes which acknowledged writes one surviving store is guaranteed to hold. */
export interface SurvivorClaim {
  /**
   * `member`: the store was a member of the newest epoch that its host knows. `former`: the group is known to have
   * continued without it. `spare`: it never was a member. `standby`: it followed the log (F5).
   */
  readonly standing: 'member' | 'former' | 'spare' | 'standby'
  /** A standby also holds every write that was acknowledged before this time, by its own wall clock. */
  readonly currentAtMs?: Millis
  /** The store holds every write that was acknowledged in this epoch or an earlier one. 0 guarantees nothing. */
  readonly completeThrough: Epoch
  /** The newest epoch that the host knows. Another host may have known a later one. */
  readonly newestEpoch: Epoch
}

/**
 * Determines which acknowledged writes a surviving store is guaranteed to hold. `registeredEpoch` is the group's epoch
 * according to the surviving config server, or 0 if no config server survived.
 */
export function claimOf(meta: ReplicaMeta, registeredEpoch: Epoch): SurvivorClaim {
  const newestEpoch = Math.max(
    registeredEpoch,
    meta.standby?.configuration.epoch ?? meta.epoch,
    lastOf(meta.lineage)[0],
  )
  // A store that was catching up may have dropped committed entries in order to fetch them again.
  const completeThrough = meta.rewoundIn === meta.epoch ? 0 : meta.epoch
  if (meta.standby !== undefined)
    return { standing: 'standby', currentAtMs: meta.standby.currentAtMs, completeThrough, newestEpoch }
  if (meta.epoch === 0) return { standing: 'spare', completeThrough, newestEpoch }
  return { standing: completeThrough === newestEpoch ? 'member' : 'former', completeThrough, newestEpoch }
}
