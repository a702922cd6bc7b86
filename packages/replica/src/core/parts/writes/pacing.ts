// Decides when the primary sends a record or a commit index (PROTOCOL R12, C1, C3). Near members get few messages, and
// distant ones get early messages. No safety rule depends on these decisions.
import type { Index, Millis } from '@coppice/protocol'
import type { Services } from '../../services/services.ts'
import type { Tail, TailRecord } from '../../storage/log/log.ts'
import type { OpenRecord } from '../../storage/log/open-record.ts'
import { REPLICATION } from '../../tuning.ts'
import type { BackupProgress } from './backup-progress.ts'
import { Distance } from './distance.ts'
import type { SharedAcks } from './shared-acks.ts'

type Needs = Pick<Services, 'activity' | 'disk' | 'step' | 'supervision'>

export class Pacing {
  readonly #s: Needs
  readonly #open: OpenRecord
  readonly #tail: Tail
  readonly #acks: SharedAcks
  #distance = new Distance()
  /** The last durable index of this replica that `#acks` has received. */
  #sharedIndex: Index = 0

  constructor(s: Needs, open: OpenRecord, tail: Tail, acks: SharedAcks) {
    this.#s = s
    this.#open = open
    this.#tail = tail
    this.#acks = acks
  }

  /** A new epoch may have members at other distances. */
  begin(start: Index): void {
    this.#distance = new Distance()
    this.#sharedIndex = start
  }

  onCommitted(record: TailRecord): void {
    const { disk, step } = this.#s
    this.#distance.onCommitted(step.now, step.now - record.closedAt, disk.lastMs)
  }

  /** R12: an open record with entries collects operations while disks or processors are busy, but never waits for the network. */
  get mayClose(): boolean {
    const { count } = this.#tail
    const inFlight = this.#open.entries < REPLICATION.worthyEntries ? 1 : REPLICATION.recordsInFlight
    if (count < inFlight || this.#open.length >= REPLICATION.fullRecordBytes) return true
    const isDiskIdle = this.#s.disk.durableIndex >= this.#open.firstIndex
    return this.#distance.isFar && isDiskIdle && count < REPLICATION.farRecordsInFlight
  }

  /**
   * C1: whether a commit index that the backup lacks must be sent in a separate message, because reads and watches at the backup wait for
   * it. A record that is open or in flight brings an append or another commit. That is soon enough for a near backup, and
   * for one that counts the acknowledgements itself (C3).
   */
  owesCommit({ id }: BackupProgress): boolean {
    if (this.#tail.count === 0 && this.#open.entries === 0) return true
    return this.#distance.isRemote ? !this.#acks.isSubscribed(id) : this.#distance.isFar
  }

  /** The interval of commit messages to a backup that gets no records. */
  get heartbeatMs(): Millis {
    const { activity } = this.#s
    if (!activity.quiescent) return REPLICATION.heartbeatMs
    return activity.resting ? Infinity : REPLICATION.quiescentHeartbeatMs
  }

  /** C3: tells remote backups what the primary's disk holds, so that they can compute the commit index. */
  shareDurableIndex(): void {
    const { disk, supervision } = this.#s
    // R8: the records of a supervised machine may form chains, whose ends only the primary tracks.
    if (!this.#distance.isRemote || supervision !== undefined || disk.durableIndex <= this.#sharedIndex) return
    this.#sharedIndex = disk.durableIndex
    this.#acks.shareAsPrimary(disk.durableIndex)
  }
}
