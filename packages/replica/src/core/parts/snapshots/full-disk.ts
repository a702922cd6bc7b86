// Decides when a store uses its reserve of disk space (PROTOCOL 7 V4). Only a snapshot frees deleted values, so a full disk
// must not prevent it. The reserve is kept until it is needed, because the program that fills the disk would take it, and
// because its log lets an absent member catch up.
import type { Millis } from '@coppice/protocol'
import type { ValueStore } from '../../journal/values/value-store.js'
import type { Services } from '../../services/services.js'
import { SPACE } from '../../tuning.js'

type Needs = Pick<Services, 'disk' | 'log' | 'options' | 'recovered' | 'role' | 'space' | 'state' | 'step'>

/** A snapshot that frees space needs this much beside its chunks, for its header and the unwritten values. */
const FREEING_MARGIN_BYTES = SPACE.minBesideSnapshot / 4
/** Compacting the log writes metadata, for which this much space is ample. */
const CUT_BYTES = FREEING_MARGIN_BYTES / 8
/** Deletes count once the values have shrunk by this fraction of `snapshotEveryBytes`. Overwrites rarely do that. */
const DELETED_PART = 1 / 64
/** Deletes this long before a shortage count too, because their space may not have been reclaimed yet. */
const RECLAIM_MS = 30_000
/** A write that takes this long on a full disk is taken to wait for space. */
const BLOCKED_MS = 500
/** Space must stay free for this long, which spans two measurements. A snapshot that loses its space ends the process. */
const STAYS_FREE_MS = 2_500

interface SnapshotProgress {
  readonly isDue: boolean
  /** The written part of the snapshot in progress, if there is one. */
  readonly writtenBytes: number | undefined
  /** Whether another replica is copying from this one. */
  readonly isShipping: boolean
  /** Whether the log is sealed and must stay whole (D6). */
  readonly retainsLog: boolean
}

export class FullDisk {
  /** Whether a snapshot would free space, and fits on the disk with less than the usual margin. */
  fitsSnapshot = false
  /** Whether a snapshot that nobody waits for is postponed, because it would use up the reserve or lose its space. */
  postponesSnapshot = false
  readonly #s: Needs
  /** Whether the state is that of a member, and no transfer has begun to change it. */
  #hasMemberState = false
  /** The largest size of the values since deletes last counted. */
  #peakBytes: number | undefined
  /** The reserve may be used until this time, and then until the shortage ends. */
  #neededUntil: Millis | undefined
  /** The last time at which the disk had no free space. */
  #exhaustedAt: Millis = -Infinity

  constructor(s: Needs) {
    this.#s = s
  }

  /** A member that is removed for its full disk could never return unless it freed what has been deleted. */
  get freesSpaceToReturn(): boolean {
    const { log, role, space } = this.#s
    const isCommitted = this.#hasMemberState && !role.reloading && role.commitIndex >= log.nextIndex
    return isCommitted && this.fitsSnapshot && space.shortage !== undefined
  }

  onFetchBegun(): void {
    this.#hasMemberState = false
  }

  /** `freeDiskBytes` excludes any space that the store could give up. */
  onHealth(freeDiskBytes: number, { isDue, writtenBytes, isShipping, retainsLog }: SnapshotProgress): void {
    const { recovered, role, state, step } = this.#s
    const { values } = recovered.changes
    this.#hasMemberState ||= role.running
    if (values?.isInUse !== true) return
    const leftBytes = Math.max(0, (state.machineSize?.bytes ?? Infinity) - (writtenBytes ?? 0))
    const isFull = freeDiskBytes < leftBytes + SPACE.freeingBytes
    this.#updateNeed(values, isFull)
    const isNeeded = this.#neededUntil !== undefined
    const isExhausted = freeDiskBytes < FREEING_MARGIN_BYTES
    if (isExhausted) this.#exhaustedAt = step.now
    this.postponesSnapshot = isExhausted ? !isNeeded : step.now < this.#exhaustedAt + STAYS_FREE_MS
    const freesSpace = writtenBytes !== undefined || (isNeeded && isDue)
    this.fitsSnapshot = freesSpace && freeDiskBytes >= leftBytes + FREEING_MARGIN_BYTES
    const isForSnapshot = freesSpace && !this.fitsSnapshot
    const isForSweep = isNeeded && isFull && freeDiskBytes >= CUT_BYTES && !isShipping
    if (isForSnapshot) recovered.journalIo.request({ op: 'releaseReserve' })
    if ((isForSnapshot || isForSweep) && !retainsLog) this.#cutCoveredLog()
  }

  /** The reserve is needed once values have been deleted, or a write of the store waits for space. */
  #updateNeed({ atSnapshot, releasedBytes, storedBytes, writer }: ValueStore, isFull: boolean): void {
    const { disk, options, space, step } = this.#s
    // After a restart, every value that the replay has released may have been deleted.
    const peakBytes = this.#peakBytes ?? storedBytes + releasedBytes - atSnapshot.releasedBytes
    const hasShrunk = peakBytes - storedBytes >= DELETED_PART * options.snapshotEveryBytes
    this.#peakBytes = hasShrunk ? storedBytes : Math.max(peakBytes, storedBytes)
    const isBlocked = space.logAwaitsSpace || writer.failure !== undefined || step.now - disk.oldestBegunAt > BLOCKED_MS
    const hasSpace = !isFull && space.shortage === undefined
    if (hasShrunk || (isFull && isBlocked)) this.#neededUntil = step.now + RECLAIM_MS
    else if (hasSpace && step.now > (this.#neededUntil ?? Infinity)) this.#neededUntil = undefined
  }

  #cutCoveredLog(): void {
    const { disk, log, role, step } = this.#s
    const below = log.snapshotIndex
    if (below <= log.base || role.reloading || disk.writesSnapshot) return
    log.cutBelow(below)
    disk.write([{ kind: 'cutPrefix', below }], -1)
    step.event('logCut', { below })
  }
}
