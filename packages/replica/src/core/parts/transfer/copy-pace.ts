// Copies yield to commits (PROTOCOL 5 R11). Every piece of a log, a snapshot or the history that this replica supplies
// passes through a token bucket, which fills with time and with the growth of the log.
import { CURRENT_MS } from '@coppice/protocol'
import type { LogChunkMessage, Millis, NodeId, SnapshotChunkMessage } from '@coppice/protocol'
import type { Task } from '../../services/scheduler.js'
import type { Services } from '../../services/services.js'
import { COPY_PACE } from '../../tuning.js'

type Needs = Pick<Services, 'disk' | 'log' | 'options' | 'role' | 'scheduler' | 'step'>
type Piece = LogChunkMessage | SnapshotChunkMessage

interface Bucket {
  /** The next piece is due when this is not negative. */
  bytes: number
  /** When the last piece was sent. */
  usedAt: Millis
  /** The time of the last refill, and `DiskQueue.recordBytes` at that time. */
  at: Millis
  recordBytes: number
  readonly waiting: { readonly piece: Piece; readonly deadline: Millis; readonly onSent: (() => void) | undefined }[]
}

/** The bound of both the debt and the unused allowance. */
const MAX_BALANCE = COPY_PACE.maxWaitMs * COPY_PACE.bytesPerMs

export class CopyPace implements Task {
  wakeAt: Millis = Infinity
  readonly #s: Needs
  readonly #buckets = new Map<NodeId, Bucket>()

  constructor(s: Needs) {
    this.#s = s
  }

  get isActive(): boolean {
    return this.wakeAt !== Infinity
  }

  /** Sends the piece when it is due. The caller must not reuse its bytes. */
  send(to: NodeId, piece: Piece, onSent?: () => void): void {
    const { disk, scheduler, step } = this.#s
    // A new copy does not inherit the allowance of an earlier one.
    for (const [id, { usedAt, waiting }] of this.#buckets)
      if (waiting.length === 0 && step.now - usedAt > CURRENT_MS) this.#buckets.delete(id)
    if (!this.#buckets.has(to))
      this.#buckets.set(to, {
        bytes: COPY_PACE.burstBytes,
        usedAt: step.now,
        at: step.now,
        recordBytes: disk.recordBytes,
        waiting: [],
      })
    this.#buckets.get(to)!.waiting.push({ piece, onSent, deadline: step.now + COPY_PACE.maxWaitMs })
    this.settle()
    if (this.isActive) scheduler.activate(this)
  }

  settle(): void {
    const { step } = this.#s
    const isPaced = this.#isCommitting
    this.wakeAt = Infinity
    for (const [to, bucket] of this.#buckets) {
      const { waiting } = bucket
      this.#refill(bucket)
      while (waiting.length > 0 && (!isPaced || dueAt(bucket) <= step.now)) {
        const { piece, onSent } = waiting.shift()!
        const { length } = piece.kind === 'logChunk' ? piece.records : piece.bytes
        if (isPaced) bucket.bytes = Math.max(-MAX_BALANCE, bucket.bytes - length)
        bucket.usedAt = step.now
        step.send(to, piece)
        onSent?.()
      }
      if (waiting.length > 0) this.wakeAt = Math.min(this.wakeAt, dueAt(bucket))
    }
  }

  /** False in an idle group, and from the drain or the seal on, when writes wait for the copy. */
  get #isCommitting(): boolean {
    const { disk, role, step } = this.#s
    return role.running && role.drain === undefined && disk.recent.over(step.now, CURRENT_MS).count > 0
  }

  #refill(bucket: Bucket): void {
    const { disk, log, options, step } = this.#s
    // D6: a snapshot must have been copied before the log has grown so much that the next one replaces it.
    const perLogByte = Math.max(COPY_PACE.perLogByte, log.snapshotBytes / options.snapshotEveryBytes)
    const forTime = Math.min((step.now - bucket.at) * COPY_PACE.bytesPerMs, COPY_PACE.burstBytes - bucket.bytes)
    const forGrowth = (disk.recordBytes - bucket.recordBytes) * perLogByte
    bucket.bytes = Math.min(MAX_BALANCE, bucket.bytes + Math.max(0, forTime) + forGrowth)
    bucket.at = step.now
    bucket.recordBytes = disk.recordBytes
  }
}

function dueAt({ at, bytes, waiting }: Bucket): Millis {
  return Math.min(waiting[0]!.deadline, at - Math.trunc(bytes / COPY_PACE.bytesPerMs))
}
