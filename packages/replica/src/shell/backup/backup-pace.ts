// Paces the backups that a process supplies (PROTOCOL 5 R11). They yield to the commits of all its groups, which share
// its thread, its disk and its link.
import { monotonicMs, setImmediate, setTimeout } from '@coppice/runtime'
import { BulkPace } from '../../core/services/bulk-pace.ts'
import type { CommitTotals } from '../../core/services/commit-waits.ts'

export class BackupPace {
  /** For each group, a function that returns its totals, or undefined while the group is loading. */
  readonly groups = new Set<() => CommitTotals | undefined>()

  async *paced(parts: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
    const pace = new BulkPace(monotonicMs(), () => this.#totals())
    for await (const part of parts) {
      yield part
      const now = monotonicMs()
      pace.spend(now, part.length)
      // Each part gets an event loop turn of its own, so that no request waits for more than one.
      await new Promise<void>((resolve) =>
        pace.dueAt > now ? setTimeout(resolve, pace.dueAt - now) : setImmediate(resolve),
      )
    }
  }

  #totals(): CommitTotals {
    const sum = { count: 0, waitedMs: 0, pendingMs: 0 }
    for (const totalsOf of this.groups) {
      const { count = 0, waitedMs = 0, pendingMs = 0 } = totalsOf() ?? {}
      sum.count += count
      sum.waitedMs += waitedMs
      sum.pendingMs = Math.max(sum.pendingMs, pendingMs)
    }
    return sum
  }
}
