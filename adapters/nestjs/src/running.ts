// The running work of `@Locked` and `@CronOnce` methods. A shutdown waits for it, even if the connection stays open.
import type { Db } from '@coppice/vkv'

const byDb = new WeakMap<Db, Set<Promise<unknown>>>()

/** Runs `work` as part of the application that uses `db`. */
export async function running<T>(db: Db, work: () => Promise<T> | T): Promise<T> {
  const all = byDb.get(db) ?? new Set()
  const result = Promise.resolve(work())
  byDb.set(db, all.add(result))
  try {
    return await result
  } finally {
    all.delete(result)
  }
}

/** Resolves when the work that is running at the call has ended. */
export async function runningEnded(db: Db): Promise<void> {
  await Promise.allSettled(byDb.get(db) ?? [])
}
