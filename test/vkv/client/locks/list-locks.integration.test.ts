// The list of locks names the processes that wait.
import type { Db } from '@coppice/vkv'
import { expect, onTestFinished, test } from 'vitest'
import { start, untilWaiters } from '../../../embedded/support/start.ts'

const OWN_NAME = expect.stringMatching(new RegExp(`/${process.pid}$`))
const listed = async (db: Db, prefix: string) =>
  (await db.locks({ prefix, semaphores: true, waiting: true }).next()).value

/** Options for a call that waits until the test ends. */
function untilTheEnd() {
  const end = new AbortController()
  onTestFinished(() => end.abort())
  return { signal: end.signal, wait: Infinity }
}

test('a lock names its first ten waiters, and a semaphore those that wait for a permit', async () => {
  const { db, other } = await start()
  await db.lock('job')
  await db.semaphore('pool', { limit: 1 }).acquire()
  expect(await listed(db, 'job')).not.toHaveProperty('waiting')
  const options = untilTheEnd()
  const calls = Array.from({ length: 12 }, () => other.lock('job', options))
  void Promise.allSettled([...calls, other.semaphore('pool', { limit: 1 }).acquire(options)])
  await untilWaiters(db, 'job', 12)
  expect(await listed(db, 'job')).toMatchObject({ waiters: 12, waiting: Array(10).fill(OWN_NAME) })
  await expect.poll(() => listed(db, 'pool')).toMatchObject({ name: 'pool', waiters: 1, waiting: [OWN_NAME] })
  expect((await db.locks().next()).value).not.toHaveProperty('waiting')
})
