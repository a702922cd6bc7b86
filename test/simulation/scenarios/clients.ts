// Directed scenarios about the KV store's clients: connections that are closed during calls, and updates of one key.
import { Db } from '@coppice/vkv/core'
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'

/** A ttl in ms that is far longer than any scenario. */
const TTL_MS = 3_600_000
const LOCK = 'left'

function open(s: Script, name: string): Db {
  return new Db(s.client(name).clerk, { text: s.c.text })
}

async function checkFree(next: Db): Promise<void> {
  const lock = await next.lock(LOCK, { wait: 0 }).catch(() => undefined)
  check(lock !== undefined, 'close', () => 'a lock is still held though its holder has said farewell')
  await lock!.release()
}

export const CLIENT_SCENARIOS: readonly Scenario[] = [
  scripted('holder-closes-its-connection', async (s) => {
    const [leaving, next] = [open(s, 'leaving'), open(s, 'next')]
    const lock = await leaving.lock(LOCK, { ttl: TTL_MS })
    const closing = leaving.close()
    check(lock.signal.aborted, 'close', () => 'a holder is not told that its connection is closed')
    await closing
    await checkFree(next)
  }),
  // The connection is closed at various moments while its lock request is in flight.
  scripted('connection-closes-while-it-asks-for-a-lock', async (s) => {
    const next = open(s, 'next')
    for (let ms = 0; ms < 5; ms += 0.25) {
      const leaving = open(s, `leaving-${ms}`)
      await leaving.kv.get('here')
      leaving.lock(LOCK, { ttl: TTL_MS }).catch(() => undefined)
      await s.sleep(ms)
      await leaving.close()
      await checkFree(next)
    }
  }),
  scripted(
    'updates-of-several-clients',
    async (s) => {
      const dbs = ['a', 'b', 'c'].map((name) => open(s, name))
      const add = (n: string | undefined): string => String(Number(n ?? '0') + 1)
      const updates = dbs.flatMap((db) => Array.from({ length: 20 }, () => db.kv.update('sum', add)))
      await Promise.all(updates)
      const sum = await dbs[0]!.kv.get('sum')
      check(sum === String(updates.length), 'I6', () => `${updates.length} updates were done, and the sum is ${sum}`)
    },
    // An update needs a later version of the store, to which a group switches under this plan.
    { counts: true },
  ),
  // A client has one session open, and requests another before, during or after the graceful close of its connection.
  scripted('connection-closes-with-a-session', async (s) => {
    const next = open(s, 'next')
    for (let ms = 0; ms < 8; ms += 0.5) {
      const leaving = open(s, `leaving-${ms}`)
      const ask = () => leaving.session({ ttl: TTL_MS })
      await ask()
      await Promise.allSettled([s.sleep(ms).then(ask), s.sleep(2).then(() => leaving.close())])
      await s.sleep(20)
      check((await next.sessions().next()).done === true, 'close', () => 'a session outlives its connection')
    }
  }),
  scripted('connection-closes-with-a-cache', async (s) => {
    const [leaving, next] = [open(s, 'leaving'), open(s, 'next')]
    await leaving.cached({ lease: 60_000 }).get('cached')
    await leaving.close()
    const written = await next.kv.put('cached', 'v', { timeout: 1_000 }).catch(() => undefined)
    check(written !== undefined, 'close', () => 'a writer waits for the cache of a closed connection')
  }),
  scripted('waiter-closes-its-connection', async (s) => {
    const [leaving, next] = [open(s, 'leaving'), open(s, 'next')]
    const lock = await next.lock(LOCK, { ttl: TTL_MS })
    leaving.lock(LOCK).catch(() => undefined)
    while ((await next.locks({ prefix: LOCK }).next()).value?.waiters !== 1) await s.sleep(5)
    await leaving.close()
    await lock.release()
    await checkFree(next)
  }),
  scripted('lock-is-answered-during-the-farewell', async (s) => {
    const next = open(s, 'next')
    for (const how of ['free', 'detached']) {
      const token = how === 'free' ? undefined : await (await next.lock(LOCK, { ttl: TTL_MS })).detach()
      const leaving = open(s, `leaving-${how}`)
      const [asked] = await Promise.allSettled([
        leaving.lock(LOCK, { ttl: TTL_MS, ...(token !== undefined && { token }) }),
        leaving.close(),
      ])
      check(asked.status === 'rejected', 'close', () => `a ${how} lock is handed out after close()`)
      await checkFree(next)
    }
  }),
]
