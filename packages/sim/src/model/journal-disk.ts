// The simulated files of a replica's journal and values. Requests complete after a delay, and all except reads in order.
// A crash loses, tears or garbles what has not been synced.
import type { JournalDone, JournalEffect } from '@coppice/replica'
import type { Kernel } from '../kernel/kernel.ts'
import type { Prng } from '../kernel/prng.ts'
import type { JournalContent } from './journal-content.ts'

export class JournalDisk {
  /** A factor on the latency. */
  slowness = 1
  /** Added to the latency of reads. */
  readDelayMs = 0
  /** The writes that fail for lack of space. */
  refused: readonly ('append' | 'appendValues')[] = []
  /** The number of reads, and of crashes that damaged the journal's tail. */
  reads = 0
  tornTails = 0
  readonly content: JournalContent
  readonly #kernel: Kernel
  readonly #random: Prng
  readonly #latencyMs: number
  /** The time at which the last queued request completes. */
  #busyUntil = 0
  #crashes = 0

  constructor(kernel: Kernel, random: Prng, latencyMs: number, content: JournalContent) {
    this.#kernel = kernel
    this.#random = random
    this.#latencyMs = latencyMs
    this.content = content
  }

  execute({ token, request }: JournalEffect, done: (result: JournalDone) => void): void {
    const isRead = request.op === 'read' || request.op === 'readValues'
    // The disk changes its speed, so that values are read both at once and in the background.
    if (!('id' in request)) this.content.values.isFast = this.slowness === 1 && this.#random.chance(0.5)
    const duration = this.#latencyMs * this.slowness * this.#random.exponential(request.op.startsWith('sync') ? 3 : 0.3)
    const at = (isRead ? this.#kernel.now + this.readDelayMs : Math.max(this.#kernel.now, this.#busyUntil)) + duration
    if (isRead) this.reads++
    else this.#busyUntil = at
    const crashes = this.#crashes
    this.#kernel.at(at, () => {
      if (crashes !== this.#crashes) return
      if (this.refused.some((op) => op === request.op))
        return done({ kind: 'journalDone', token, error: 'ENOSPC', isNoSpace: true })
      const bytes = this.content.execute(request)
      done({
        kind: 'journalDone',
        token,
        bytes,
        error: request.op === 'read' && bytes === undefined ? 'missing bytes' : undefined,
      })
    })
  }

  /** Calls `run` when the requests so far, except reads, have completed. */
  drained(run: () => void): void {
    if (this.#busyUntil <= this.#kernel.now) return run()
    const crashes = this.#crashes
    this.#kernel.at(this.#busyUntil, () => (crashes === this.#crashes ? run() : undefined))
  }

  crash(): void {
    this.#crashes++
    this.#busyUntil = 0
    const random = this.#random
    const unsynced = [...this.content.extentsById.values(), this.content.values.extents]
      .flat()
      .filter(({ isDurable }) => !isDurable)
    if (unsynced.length > 0) this.tornTails++
    for (const extent of unsynced) {
      if (random.chance(0.3)) extent.bytes = extent.bytes.subarray(0, random.int(extent.bytes.length + 1))
      if (random.chance(0.7)) extent.bytes.fill(random.pick([0, 0xff]), random.int(extent.bytes.length + 1))
    }
  }

  /** Changes a byte near the end of every block on the disk. The zeros after a packed block are never read. */
  damage(bytesFromEnd = 1): void {
    for (const { bytes } of [...this.content.extentsById.values()].flat())
      bytes[bytes.findLastIndex((byte) => byte !== 0) + 1 - bytesFromEnd]! ^= 1
  }
}
