// The primary's side of replication (PROTOCOL 5 R1–R3). A closed record goes to the local disk and to every backup at
// once. The commit index is the lowest durable index of all members. backup-progress.ts retransmits lost records,
// pacing.ts decides when to send, and chains.ts adds the outcomes of a supervised machine.
import type { AppendAckMessage, Index, Millis, NodeId, Sender } from '@coppice/protocol'
import { Tail, type TailRecord } from '../../storage/log/log.ts'
import type { OpenRecord } from '../../storage/log/open-record.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { appendOf, BackupProgress, stuckBackups } from './backup-progress.ts'
import { Chains, type ClosedRecord } from './chains.ts'
import { Latency } from './latency.ts'
import { Pacing } from './pacing.ts'
import type { SharedAcks } from './shared-acks.ts'

type Needs = Pick<
  Services,
  'activity' | 'counts' | 'disk' | 'due' | 'log' | 'options' | 'role' | 'step' | 'supervision' | 'time'
>

export class Replication implements Task {
  /** The records that have been sent, and that some member lacks. */
  readonly tail = new Tail()
  readonly latency: Latency
  readonly #s: Needs
  readonly #open: OpenRecord
  readonly #pacing: Pacing
  readonly #chains: Chains
  #backups: BackupProgress[] = []
  /** The end of the records that have been sent. */
  #sentTo: Index = 0

  constructor(s: Needs, open: OpenRecord, acks: SharedAcks) {
    this.#s = s
    this.#open = open
    this.#pacing = new Pacing(s, open, this.tail, acks)
    this.#chains = new Chains(s, open, this.tail, (record) => this.#send(record))
    this.latency = new Latency(s, this.tail, () => this.#backups)
  }

  /** Closes the open record, writes it to the local disk, and sends it to every backup. */
  close(): void {
    if (this.#open.entries === 0) return
    if (this.#s.supervision === undefined) this.#closeRecord()
    else this.#chains.applyAndClose(this.#s.supervision, this.#closeRecord)
  }

  readonly #closeRecord = (): void => {
    const s = this.#s
    const { entries, firstIndex, elapsedMs, openedAt } = this.#open
    const end = firstIndex + entries
    const bytes = this.#open.close(s.role.meta.epoch)
    s.log.appended(firstIndex, end, bytes.length, elapsedMs)
    s.disk.write([{ kind: 'record', firstIndex, entries, bytes, commitIndex: s.role.commitIndex }], end)
    const closed = { firstIndex, end, bytes, openedAt }
    if (this.#chains.isEmpty) this.#send(closed)
    else this.#chains.enqueue(closed)
  }

  #send({ firstIndex, end, bytes, openedAt }: ClosedRecord): void {
    const s = this.#s
    const record: TailRecord = { firstIndex, end, bytes, openedAt, closedAt: s.step.now }
    this.tail.push(record)
    this.#sentTo = end
    // A backup that has all earlier records begins to owe an acknowledgement now.
    for (const b of this.#backups) if (b.durable >= firstIndex) b.progressAt = s.step.now
    if (s.role.sealed) return
    const message = appendOf(s.role, record)
    for (const b of this.#backups) b.sendRecord(message)
  }

  onAck(from: Sender, m: AppendAckMessage): void {
    const { role } = this.#s
    // R2: an acknowledgement from another epoch proves nothing about the log of this epoch.
    if (!role.leading || role.sealed || m.epoch !== role.meta.epoch || !role.isMember(from)) return
    const b = this.#backups.find(({ id }) => id === from.id)
    if (b === undefined) return
    b.onAck(m, this.latency)
    this.advanceCommit()
  }

  /** R3: an entry is committed once it is on the disks of all members. */
  advanceCommit(): void {
    const s = this.#s
    if (!s.role.leading || s.role.sealed) return
    let least = s.disk.durableIndex
    for (const b of this.#backups) if (b.durable < least) least = b.durable
    s.role.commitUpTo(this.#chains.wholeUpTo(least))
    this.tail.trim(Math.max(least, s.role.commitIndex), this.#onCommitted)
    if (this.#chains.unsentBytes > 0) this.#chains.fillWindow()
    this.#pacing.shareDurableIndex()
  }

  readonly #onCommitted = (record: TailRecord): void => {
    this.#pacing.onCommitted(record)
    this.latency.onCommitted(record)
  }

  /**
   * Called when this replica starts an epoch as its primary. All members have entered the epoch, so each member has
   * exactly the entries [0, start) on its disk.
   */
  begin(start: Index): void {
    const s = this.#s
    this.stop()
    this.latency.begin()
    this.#pacing.begin(start)
    this.#sentTo = s.log.nextIndex
    const others = s.role.members.filter((id) => id !== s.options.id)
    this.#backups = others.map((id) => new BackupProgress(s, this.tail, id, start))
  }

  stop(): void {
    this.#backups = []
    this.tail.clear()
    this.#chains.clear()
  }

  /** The driver asks after every step, so the common answers take no further call. */
  get wantsFlush(): boolean {
    const { role } = this.#s
    if (!role.leading || role.sealed) return false
    for (const b of this.#backups) if (b.sentCommit < role.commitIndex && this.#pacing.owesCommit(b)) return true
    return this.#open.entries > 0 && this.#pacing.mayClose
  }

  /** Called at the end of an event loop turn. Sends the open record and the commit index, if they are due. */
  flush(): void {
    const { role } = this.#s
    if (!role.leading || role.sealed) return
    if (this.#open.entries > 0 && this.#pacing.mayClose) this.close()
    for (const b of this.#backups)
      if (b.sentCommit < role.commitIndex && this.#pacing.owesCommit(b)) b.sendCommit(this.#sentTo)
  }

  get isActive(): boolean {
    return this.#s.role.leading
  }

  get wakeAt(): Millis {
    if (!this.#s.role.leading || this.#s.role.sealed) return Infinity
    const { heartbeatMs } = this.#pacing
    let at = Infinity
    for (const b of this.#backups) at = Math.min(at, b.wakeAt(this.#sentTo, heartbeatMs))
    return at
  }

  tick(): void {
    if (!this.#s.role.leading || this.#s.role.sealed) return
    for (const b of this.#backups) b.tick(this.#sentTo, this.#pacing.heartbeatMs)
  }

  onProgress(peer: NodeId): void {
    this.#backups.find(({ id }) => id === peer)?.onLinkProgress()
  }

  /** Called after a pause of this process, during which acknowledgements may have arrived unread. */
  forgive(sleptMs: Millis): void {
    this.tail.forgive(this.#s.step.now, sleptMs)
    for (const b of this.#backups) b.forgive(sleptMs)
  }

  /** Whether every member has the whole log and knows that it is committed. */
  get isIdle(): boolean {
    const { nextIndex } = this.#s.log
    const has = (b: BackupProgress): boolean => b.durable >= nextIndex && b.sentCommit >= nextIndex
    return this.tail.count === 0 && this.#open.entries === 0 && this.#backups.every(has)
  }

  /** The size of the closed records that some member lacks. */
  get pendingBytes(): number {
    return this.tail.bytes + this.#chains.unsentBytes
  }

  /** Returns the backups that owe an acknowledgement and have stopped making progress, if there are any. */
  waiting(): ReturnType<typeof stuckBackups> {
    const { oldest } = this.tail
    return this.#s.role.leading && oldest !== undefined ? stuckBackups(this.#s, this.#backups, oldest) : undefined
  }
}
