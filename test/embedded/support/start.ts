// An embedded cluster with two clients, which ends with the test.
import { startEmbedded, type EmbeddedOptions } from '@coppice/embedded'
import type { Db, DbOptions } from '@coppice/vkv'
import { expect, onTestFinished } from 'vitest'

/** `db` is named `client`, and has the `dbOptions`. */
export async function start(options?: EmbeddedOptions, dbOptions?: DbOptions) {
  const cluster = await startEmbedded({ replicas: 1, ...options })
  onTestFinished(() => cluster.close())
  return { cluster, db: await cluster.connect(dbOptions), other: await cluster.connect({ name: 'other' }) }
}

export async function untilWaiters(db: Db, name: string, count: number): Promise<void> {
  await expect.poll(async () => (await db.locks({ prefix: name }).next()).value?.waiters).toBe(count)
}

/** Whether the promise settles without any timer or message. */
export function settlesAtOnce(promise: Promise<unknown>): Promise<boolean> {
  return Promise.race([promise.then(() => true), new Promise<boolean>((resolve) => setImmediate(resolve, false))])
}

/** A promise, and the function that resolves it. */
export function latch(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open!: () => void
  return { opened: new Promise((resolve) => (open = resolve)), open }
}
