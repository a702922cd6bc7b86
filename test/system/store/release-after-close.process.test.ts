// What a closed connection has given back may be given back again, as blocks do when they end.
import { startEmbedded } from '@coppice/embedded'
import { expect, onTestFinished, test } from 'vitest'

test.each(['after', 'during'])('a release resolves %s a close', async (when) => {
  const cluster = await startEmbedded()
  onTestFinished(() => cluster.close())
  const [db, next] = [await cluster.connect(), await cluster.connect()]
  const [lock, leader, session, cache] = [await db.lock('l'), await db.elect('e'), await db.session(), db.cached()]
  await cache.get('k')
  const closed = db.close(when === 'during' ? { signal: AbortSignal.abort() } : {})
  if (when === 'after') await closed
  const disposed = [lock, leader, session].map((each) => each[Symbol.asyncDispose]())
  const calls = [lock.release(), lock.abandon(), leader.resign(), session.close(), cache.close(), ...disposed, closed]
  expect(await Promise.allSettled(calls)).toEqual(calls.map(() => ({ status: 'fulfilled', value: undefined })))
  if (when === 'after') expect(await next.lock('l', { wait: 0 })).toMatchObject({ taken: 'expired' })
})
