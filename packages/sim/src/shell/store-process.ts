// The files, the clock and the event loop of a store in one simulated process. The store is async code, so each completion
// lets the kernel drain its promises, as it does for a client.
import type { FileSizes, StorePorts } from '@coppice/replica/internal/store'
import {
  MemoryFiles,
  MemoryLmdb,
  type DiskCall,
  type DiskTiming,
  type MemoryDisk,
} from '@coppice/runtime/internal/memory'
import type { DiskSurroundings, HostDisk } from '../hosts/host-disk.ts'
import { flushMs } from '../kernel/disk.ts'

/** The mean duration of a turn of the event loop, and of a call that the page cache serves. */
const QUICK_MS = 0.02
/**
 * A synchronous call takes no simulated time, but seems this slow to the store, which then prefers the thread pool for a while.
 * Most writes thus take the disk's time, and can be torn.
 */
const BLOCKED_MS = { read: 2, flush: 20 }
/** The fraction of processes whose synchronous reads miss the page cache. */
const COLD_PROCESSES = 0.3

export class StoreProcess implements DiskTiming {
  hasEnded = false
  flushes = 0
  readonly files: MemoryFiles
  readonly ports: StorePorts
  readonly #around: DiskSurroundings
  readonly #health: Pick<HostDisk, 'slowness' | 'hanging' | 'hasTail'>
  readonly #isCold: boolean
  #blockedMs = 0
  /** The flushes that have become due while the disk was hanging. */
  #hung: (() => void)[] = []

  constructor(disk: MemoryDisk, sizes: FileSizes, health: HostDisk, around: DiskSurroundings) {
    const { kernel, random } = around
    this.#around = around
    this.#health = health
    this.#isCold = random.chance(COLD_PROCESSES)
    this.files = new MemoryFiles(disk, this)
    const sleep = (ms: number): Promise<void> => new Promise((resolve) => this.#after(ms, resolve))
    this.ports = {
      fs: this.files,
      openLmdb: (path, options) => new MemoryLmdb(this.files, path, options),
      sizes,
      now: () => kernel.now + this.#blockedMs,
      sleep,
      explainNoSpace: (_path, error) => error,
      nextTurn: () => sleep(random.exponential(QUICK_MS)),
      afterSending: (run) => this.deliver(run),
      housekeeping: (run, delayMs) => {
        const timer = this.#after(delayMs, () => timer.cancelled || run())
        return { cancel: () => void (timer.cancelled = true) }
      },
      random: () => random.int(2 ** 32),
    }
  }

  schedule(call: DiskCall, _path: string, complete: () => void): void {
    const { random, latencyMs } = this.#around
    const health = this.#health
    if (call !== 'flush') return void this.#after(random.exponential(QUICK_MS * health.slowness), complete)
    this.#after(flushMs(random, latencyMs * health.slowness, health.hasTail), () => {
      this.flushes++
      if (health.hanging) this.#hung.push(complete)
      else complete()
    })
  }

  block(call: DiskCall): void {
    if (call === 'flush' || (call === 'read' && this.#isCold)) this.#blockedMs += BLOCKED_MS[call]
  }

  release(): void {
    for (const complete of this.#hung.splice(0)) this.#after(0, complete)
  }

  /** Runs `run` when the promises have settled. It is then outside any promise, so that a violation ends the run. */
  deliver(run: () => void): void {
    this.#around.kernel.endOfTurn(() => this.#post(run))
  }

  #after(delayMs: number, run: () => void) {
    return this.#around.kernel.after(delayMs, () => this.#post(run))
  }

  #post(run: () => void): void {
    if (this.hasEnded) return
    this.#around.post(() => {
      this.#around.kernel.touchClients()
      if (!this.hasEnded) run()
    })
  }
}
