// The statistics of replication: how long records wait, and for which member. They go into the reports to the config
// leader (PROTOCOL 2.8) and into the metrics. No commit depends on them.
import { Recent, type Index, type Millis, type NodeId } from '@coppice/protocol'
import type { Services } from '../../services/services.ts'
import type { Tail, TailRecord } from '../../storage/log/log.ts'

type Needs = Pick<Services, 'counts' | 'disk' | 'log' | 'role' | 'step'>

/** The fields of `BackupProgress` that the statistics read. */
interface Progress {
  readonly id: NodeId
  readonly durable: Index
  readonly tookMs: Millis
  readonly usualMs: Millis
}

export class Latency {
  /** How long the recently committed records waited for the members. */
  readonly commits = new Recent()
  /** The bytes per entry of those records. */
  readonly sizes = new Recent()
  /** How long this replica has waited for each other server. */
  readonly waits = new Map<NodeId, Recent>()
  readonly #s: Needs
  readonly #tail: Tail
  readonly #backups: () => readonly Progress[]

  constructor(s: Needs, tail: Tail, backups: () => readonly Progress[]) {
    this.#s = s
    this.#tail = tail
    this.#backups = backups
  }

  /** Called when this replica starts an epoch as its primary. */
  begin(): void {
    // S5: a removed member has to show anew that it answers.
    for (const id of this.waits.keys()) if (!this.#s.role.members.includes(id)) this.waits.delete(id)
  }

  /** A server has acknowledged a record, or echoed a probe. */
  onAnswer(id: NodeId, tookMs: Millis): void {
    this.#waitsFor(id).add(this.#s.step.now, tookMs)
  }

  onCommitted({ firstIndex, end, bytes, openedAt, closedAt }: TailRecord): void {
    const { counts } = this.#s
    const { now } = this.#s.step
    counts.writes.add(now - openedAt, end - firstIndex)
    this.commits.add(now, now - closedAt)
    this.sizes.add(now, bytes.length / (end - firstIndex))
  }

  /** Counts the wait of a record that is still under way, which may last for many periods of measurement. */
  sampleWaits(): void {
    const { oldest } = this.#tail
    if (oldest === undefined) return
    const { role, step } = this.#s
    for (const b of this.#backups()) {
      // While another backup holds up all writes, one late answer of this one must not become its typical wait.
      const answerMs = this.oldestMs > role.params.failMs ? Math.min(b.tookMs, b.usualMs) : b.tookMs
      this.#waitsFor(b.id).add(step.now, b.durable < oldest.end ? this.oldestMs : answerMs, false)
    }
  }

  /** The backup for which the oldest record waits, if all other members have that record on their disks. */
  get straggler(): NodeId | undefined {
    const end = this.#tail.oldest?.end ?? 0
    const behind = this.#backups().filter((b) => b.durable < end)
    return behind.length === 1 && this.#s.disk.durableIndex >= end ? behind[0]!.id : undefined
  }

  /** For how long the oldest closed record has waited for some member. */
  get oldestMs(): Millis {
    const { oldest } = this.#tail
    return oldest === undefined ? 0 : this.#s.step.now - oldest.closedAt
  }

  /** The time that nearly every record waits for each backup. It is known only while writes are steady. */
  get backupWaits(): { id: NodeId; ms: Millis }[] {
    return this.#backups().flatMap(({ id }) => {
      const typical = this.waits.get(id)?.typical(this.#s.step.now)
      return typical === undefined ? [] : [{ id, ms: typical.lowMs }]
    })
  }

  /** How many entries each backup lacks on its disk. */
  get lag(): Readonly<Record<NodeId, number>> {
    const { nextIndex } = this.#s.log
    return Object.fromEntries(this.#backups().map(({ id, durable }) => [id, nextIndex - durable]))
  }

  #waitsFor(id: NodeId): Recent {
    if (!this.waits.has(id)) this.waits.set(id, new Recent())
    return this.waits.get(id)!
  }
}
