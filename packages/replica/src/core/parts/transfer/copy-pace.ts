// Holds each piece of a log, a snapshot or the history that this replica supplies until it is due (PROTOCOL 5 R11).
import { CURRENT_MS } from '@coppice/protocol'
import type { LogChunkMessage, Millis, NodeId, SnapshotChunkMessage } from '@coppice/protocol'
import { BulkPace } from '../../services/bulk-pace.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { BULK } from '../../tuning.ts'

type Needs = Pick<Services, 'commits' | 'disk' | 'log' | 'options' | 'role' | 'scheduler' | 'step'>
type Piece = LogChunkMessage | SnapshotChunkMessage

interface Copy {
  /** Undefined while the copy runs at full speed. */
  pace: BulkPace | undefined
  /** When the last piece was sent. */
  usedAt: Millis
  /** The value of `DiskQueue.recordBytes` up to which the growth of the log has been granted. */
  recordBytes: number
  readonly waiting: { readonly piece: Piece; readonly deadline: Millis; readonly onSent: (() => void) | undefined }[]
}

export class CopyPace implements Task {
  wakeAt: Millis = Infinity
  readonly #s: Needs
  readonly #copies = new Map<NodeId, Copy>()

  constructor(s: Needs) {
    this.#s = s
  }

  get isActive(): boolean {
    return this.wakeAt !== Infinity
  }

  /** Sends the piece when it is due. The caller must not reuse its bytes. */
  send(to: NodeId, piece: Piece, onSent?: () => void): void {
    const { disk, scheduler, step } = this.#s
    // A new copy does not inherit the rate of an earlier one.
    for (const [id, { usedAt, waiting }] of this.#copies)
      if (waiting.length === 0 && step.now - usedAt > CURRENT_MS) this.#copies.delete(id)
    if (!this.#copies.has(to))
      this.#copies.set(to, { pace: undefined, usedAt: step.now, recordBytes: disk.recordBytes, waiting: [] })
    this.#copies.get(to)!.waiting.push({ piece, onSent, deadline: step.now + BULK.maxWaitMs })
    this.settle()
    if (this.isActive) scheduler.activate(this)
  }

  settle(): void {
    const { commits, disk, log, options, step } = this.#s
    const isPaced = this.#isCommitting
    // D6: a snapshot must have been copied before the log has grown so much that the next one replaces it.
    const perLogByte = Math.max(BULK.perLogByte, log.snapshotBytes / options.snapshotEveryBytes)
    this.wakeAt = Infinity
    for (const [to, copy] of this.#copies) {
      const { waiting } = copy
      copy.pace = isPaced ? (copy.pace ?? new BulkPace(step.now, commits.totals)) : undefined
      copy.pace?.grant((disk.recordBytes - copy.recordBytes) * perLogByte)
      copy.recordBytes = disk.recordBytes
      while (dueAt(copy) <= step.now) {
        const { piece, onSent } = waiting.shift()!
        copy.pace?.spend(step.now, (piece.kind === 'logChunk' ? piece.records : piece.bytes).length)
        copy.usedAt = step.now
        step.send(to, piece)
        onSent?.()
      }
      this.wakeAt = Math.min(this.wakeAt, dueAt(copy))
    }
  }

  /** False in an idle group, and from the drain or the seal on, when writes wait for the copy. */
  get #isCommitting(): boolean {
    const { disk, role, step } = this.#s
    return role.running && role.drain === undefined && disk.recent.over(step.now, CURRENT_MS).count > 0
  }
}

function dueAt({ pace, waiting: [next] }: Copy): Millis {
  return next === undefined ? Infinity : Math.min(next.deadline, pace?.dueAt ?? -Infinity)
}
