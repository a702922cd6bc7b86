// `db.withLocks` holds several locks at once.
import { expect, test } from 'vitest'
import { start, untilWaiters } from '../../../embedded/support/start.ts'

test('callers that name the same locks in opposite orders neither deadlock nor overlap', async () => {
  const { db, other } = await start()
  const add = (client: typeof db, names: string[]) =>
    client.withLocks(names, { wait: '1m' }, async ({ kv, locks }) => {
      expect(locks.map(({ name }) => Buffer.from(name).toString())).toEqual(names)
      await kv.put('count', String(Number((await kv.get('count')) ?? 0) + 1))
    })
  await Promise.all(Array.from({ length: 10 }, () => [add(db, ['a', 'b', 'a']), add(other, ['b', 'a'])]).flat())
  expect([await db.kv.get('count'), (await db.locks().next()).done]).toEqual(['20', true])
})

test('the loss of one lock fences the writes, aborts the signal, and marks all locks as incomplete', async () => {
  const { db, other } = await start()
  const work = db.withLocks(['a', 'b'], async ({ kv, signal, locks }) => {
    await other.releaseLock('b')
    await expect(kv.put('k', 'v')).rejects.toMatchObject({ code: 'FENCED' })
    await expect(locks[1]!.extend()).rejects.toMatchObject({ code: 'LOCK_LOST' })
    expect(signal.reason).toMatchObject({ code: 'LOCK_LOST' })
  })
  await expect(work).rejects.toMatchObject({ code: 'LOCK_LOST' })
  expect((await other.lock('a', { wait: 0 })).taken).toBe('expired')
})

test('a call that does not get all its locks holds none, and hides no incomplete work', async () => {
  const { db, other } = await start()
  await (await other.lock('a')).abandon()
  await other.lock('c')
  const work = () => expect.unreachable()
  await expect(db.withLocks(['c', 'b', 'a'], { wait: 50 }, work)).rejects.toMatchObject({ code: 'LOCK_BUSY' })
  const taken = await db.withLocks(['a', 'b'], { wait: 0 }, ({ locks }) => locks.map((lock) => lock.taken))
  expect(taken).toEqual(['expired', 'free'])
})

test('a lock that is lost during the wait for another is taken again before the work runs', async () => {
  const { cluster, db, other } = await start()
  const blocker = await other.lock('b', { ttl: '1h' })
  const written = db.withLocks(['a', 'b'], { wait: Infinity }, ({ kv }) => kv.put('k', 'v'))
  await untilWaiters(other, 'b', 1)
  await cluster.advance('1m')
  await blocker.release()
  expect((await written).value).toBe('v')
})

test('withLocks rejects bad arguments', async () => {
  const { db } = await start()
  const many = Array.from({ length: 17 }, (_, i) => `${i}`)
  const work = () => expect.unreachable()
  const calls = [
    ...[[], 'ab', [1], [''], many].map((names) => db.withLocks(names as string[], work)),
    db.withLocks(['a'], { token: 1 } as object, work),
    db.withLocks(['a'], {}, undefined as never),
  ]
  await Promise.all(calls.map((call) => expect(call).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })))
})
