// The simulated disk of a replica. Like the real store (disk-lanes.ts of the replica), the disk has two write queues,
// called lanes. Log records go into segment files, and everything else goes into transactions. A write of the durable
// metadata waits for all earlier records, and later records wait for that write. After a crash, a prefix of each lane's
// writes is durable.
import { isBulk } from '@coppice/replica'
import type { DiskWrite } from '@coppice/replica'
import { WriteQueue } from '../kernel/disk.ts'
import type { Kernel } from '../kernel/kernel.ts'
import type { Prng } from '../kernel/prng.ts'

interface Queued {
  readonly writes: readonly DiskWrite[]
  readonly done: () => void
}

export class ReplicaDisk {
  /** The number of writes that commit a snapshot and have not completed. */
  snapshotCommits = 0
  readonly #segments: WriteQueue<DiskWrite>
  readonly #marks: WriteQueue<DiskWrite>
  #lane: Queued[] = []
  #alone = false
  #queued = 0
  #completed = 0
  #waiting: { readonly after: number; readonly run: () => void }[] = []

  constructor(kernel: Kernel, random: Prng, latencyMs: number, apply: (write: DiskWrite) => void) {
    this.#segments = new WriteQueue(kernel, random, latencyMs, apply)
    this.#marks = new WriteQueue(kernel, random.fork(), latencyMs, apply)
  }

  get commits(): number {
    return this.#segments.commits + this.#marks.commits
  }
  get slowness(): number {
    return this.#segments.slowness
  }
  set slowness(factor: number) {
    this.#segments.slowness = factor
    this.#marks.slowness = factor
  }
  set hasTail(has: boolean) {
    this.#segments.hasTail = has
    this.#marks.hasTail = has
  }
  get hanging(): boolean {
    return this.#segments.hanging
  }
  set hanging(hangs: boolean) {
    this.#segments.hanging = hangs
    this.#marks.hanging = hangs
  }
  release(): void {
    this.#segments.release()
    this.#marks.release()
  }

  write(writes: readonly DiskWrite[], done: () => void): void {
    this.#queued++
    const commits = writes.filter(({ kind }) => kind === 'snapshotCommit').length
    this.snapshotCommits += commits
    const completed = (): void => {
      this.snapshotCommits -= commits
      this.#completed++
      done()
      this.#wake()
    }
    if (isBulk(writes)) return this.#marks.write(writes, completed)
    this.#lane.push({ writes, done: completed })
    this.#pump()
  }

  /** Calls `run` when everything written so far is durable. */
  drained(run: () => void): void {
    this.#waiting.push({ after: this.#queued, run })
    this.#wake()
  }

  /** The process dies. */
  crash(): void {
    this.#lane = []
    this.#waiting = []
    this.#alone = false
    this.snapshotCommits = 0
    this.#completed = this.#queued
    this.#segments.crash((writes) => writes.every((w) => w.kind === 'record'))
    this.#marks.crash()
  }

  #pump(): void {
    while (this.#lane.length > 0 && !this.#alone) {
      const { writes, done } = this.#lane[0]!
      const plain = writes.length > 0 && writes.every((w) => w.kind === 'record')
      if (!plain && !this.#segments.idle) return
      this.#lane.shift()
      if (plain) {
        this.#segments.write(writes, () => {
          done()
          this.#pump()
        })
        continue
      }
      this.#alone = true
      this.#marks.write(writes, () => {
        this.#alone = false
        done()
        this.#pump()
      })
    }
  }

  #wake(): void {
    while (this.#waiting.length > 0 && this.#waiting[0]!.after <= this.#completed) this.#waiting.shift()!.run()
  }
}
