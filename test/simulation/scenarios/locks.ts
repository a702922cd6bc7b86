// Directed scenarios about locks (PROTOCOL 9): which waiter gets a released or abandoned lock, and what the waiters
// learn.
import { Db, type HeldLock } from '@coppice/vkv/core'
import {
  decodeAcquireReply,
  decodeOpenReply,
  encodeAcquire,
  encodeEndSession,
  encodeOpenSession,
  encodeRelease,
  END_REVOKED,
} from '@coppice/vkv/internal'
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'

const LOCK = 'told'
/** A waiter must hold the lock within this many ms of the lock becoming free. The time allows for a few round trips. */
const WOKEN_MS = 200

/** Lets the group switch to the newest version of the store. */
const NEWEST_STORE = { counts: true }

interface Waiter {
  lock: HeldLock | undefined
}

function open(s: Script, name: string): Db {
  return new Db(s.client(name).clerk, { text: s.c.text })
}

/** Starts a new client process that waits for the lock. */
function wait(s: Script, name: string, ttlMs: number): Waiter {
  const waiter: Waiter = { lock: undefined }
  void open(s, name)
    .lock(LOCK, { ttl: ttlMs, timeout: 60_000 })
    .then((lock) => (waiter.lock = lock))
  return waiter
}

async function queued(s: Script, db: Db, count: number): Promise<void> {
  for (;;) {
    for await (const lock of db.locks({ prefix: LOCK })) if (lock.waiters === count) return
    await s.sleep(5)
  }
}

async function holdsWithin(s: Script, waiter: Waiter, ms: number, when: string): Promise<HeldLock> {
  const holds = await s.until(() => waiter.lock !== undefined, ms)
  check(holds, 'lock', () => `a waiter does not hold the lock ${ms} ms after ${when}`)
  return waiter.lock!
}

/** Creates a lock holder with a ttl of one second. From then on, no message from the store reaches the holder. */
async function cutOffHolder(s: Script, suspend = false) {
  const { host, clerk } = s.client('away')
  const db = new Db(clerk, { text: s.c.text, suspend })
  const ttl = 1_000
  const [lock, other, session] = await Promise.all([
    db.lock(LOCK, { ttl }),
    db.lock('other', { ttl }),
    db.session({ ttl }),
  ])
  s.cut(host.id, s.c.names)
  return { host, lock, other, session }
}

export const LOCK_SCENARIOS: readonly Scenario[] = [
  // A partitioned holder is suspended, and another client gets its lock before the partition heals.
  scripted('suspended-holder-returns-too-late', async (s) => {
    const { host, lock } = await cutOffHolder(s, true)
    const { signal } = lock
    const states: string[] = []
    lock.onState((state) => states.push(state))
    await holdsWithin(s, wait(s, 'waiter', 2_000), 3_000, 'the holder was cut off')
    check(signal.aborted && !lock.valid, 'lock', () => 'a suspended holder believes in a lock that another has')
    s.join(host.id, s.c.names)
    await s.until(() => states.length > 1, 10_000)
    check(states.join() === 'suspended,ended', 'lock', () => `a holder whose lock another has was ${states.join()}`)
  }),
  // The renewals arrive and their replies are lost, so the store keeps what the holder can no longer rely on.
  scripted('suspended-holder-resumes', async (s) => {
    const { host, clerk } = s.client('holder')
    const lock = await new Db(clerk, { text: s.c.text }).lock(LOCK, { ttl: 2_000, suspend: true })
    const waiter = wait(s, 'waiter', 2_000)
    await s.sleep(100)
    for (const { id } of s.members) s.c.network.block(id, host.id)
    await s.until(() => !lock.valid)
    s.join(host.id, s.c.names)
    const hasResumed = await s.until(() => lock.valid, 3_000)
    check(hasResumed && waiter.lock === undefined, 'lock', () => `a lock that the store has kept is ${lock.state}`)
  }),
  // A holder is paused for longer than its lock's ttl. When it continues, another client has the lock.
  scripted('holder-writes-after-its-time', async (s) => {
    const { host, clerk } = s.client('stopped')
    const stopped = await new Db(clerk, { text: s.c.text }).lock(LOCK, { ttl: 400 })
    const waiter = wait(s, 'waiter', 2_000)
    await queued(s, open(s, 'looker'), 1)
    host.pause(1_500)
    const next = await holdsWithin(s, waiter, 1_000, 'the end of the holding')
    check(next.token > stopped.token, 'lock', () => `token ${next.token} was given out after ${stopped.token}`)
    await s.sleep(1_000)
    const late = await stopped.kv.put('guarded', 'late').catch((error: unknown) => error)
    check(!(typeof late === 'object' && late !== null && 'version' in late), 'lock', () => {
      return 'a holder whose lock another has has written'
    })
  }),
  // The lock is released, and its first waiter must get the lock after only one message.
  scripted('waiter-is-woken', async (s) => {
    const holder = await open(s, 'holder').lock(LOCK, { ttl: 5_000 })
    const first = wait(s, 'first', 5_000)
    await queued(s, open(s, 'looker'), 1)
    await holder.release()
    await holdsWithin(s, first, WOKEN_MS, 'its release')
  }),
  // The first waiter of a full semaphore dies. The permits must reach as many of the others as there is room for.
  scripted(
    'permits-pass-a-dead-waiter',
    async (s) => {
      const acquire = (db: Db, weight: number) =>
        db.semaphore(LOCK, { limit: 2 }).acquire({ weight, ttl: '5m', wait: '1m' })
      const db = open(s, 'living')
      const holder = await acquire(db, 2)
      const { host, clerk } = s.client('dying')
      void acquire(new Db(clerk, { text: s.c.text }), 2)
      await queued(s, db, 1)
      host.crash()
      const held: HeldLock[] = []
      const all = Promise.all([1, 1, 1].map(async (weight) => held.push(await acquire(db, weight))))
      await queued(s, db, 4)
      await holder.release()
      await s.sleep(4_000)
      check(held.length === 2, 'lock', () => `${held.length} callers hold a semaphore with a limit of 2`)
      await held[0]!.release()
      await all
    },
    NEWEST_STORE,
  ),
  // The holder dies, so the lock is never released.
  scripted('holder-dies', async (s) => {
    const { host, clerk } = s.client('dying')
    await new Db(clerk, { text: s.c.text }).lock(LOCK, { ttl: 600 })
    const waiter = wait(s, 'waiter', 5_000)
    await queued(s, open(s, 'looker'), 1)
    host.crash()
    const lock = await holdsWithin(s, waiter, 600 + WOKEN_MS, 'its holder was heard last')
    check(lock.taken === 'expired', 'lock', () => 'a holder died, and the next one is not told so')
  }),
  // A waiter's session expires in the entry just before the one that releases the lock, and the lock's queue is not
  // cleaned up in between.
  scripted('waiter-lapses-just-before-the-release', async (s) => {
    const { clerk } = s.client('all')
    const { text } = s.c
    const [lock, a, b, c] = [LOCK, 'a', 'b', 'c'].map((word) => text.encode(word)) as [
      Uint8Array,
      Uint8Array,
      Uint8Array,
      Uint8Array,
    ]
    const session = async (): Promise<number> => decodeOpenReply(await clerk.submit(encodeOpenSession(60_000, a)))!
    const [ending, living] = [await session(), await session()]
    const acquire = async (owner: Uint8Array, of: number) =>
      decodeAcquireReply(await clerk.submit(encodeAcquire(lock, owner, 5_000, of)))
    const { fence } = await acquire(a, 0)
    await acquire(b, ending)
    await acquire(c, living)
    await Promise.all([
      clerk.submit(encodeEndSession(ending, END_REVOKED)),
      clerk.submit(encodeRelease(lock, a, fence)),
    ])
    const { kind } = await acquire(c, living)
    check(kind === 'acquired', 'lock', () => 'the lock was given to a waiter whose session had ended')
  }),
  // A process dies while it waits for a lock. The process's place in the lock's queue expires long before the lock is
  // released.
  scripted(
    'waiter-dies',
    async (s) => {
      const holder = await open(s, 'holder').lock(LOCK, { ttl: 5_000 })
      const { host, clerk } = s.client('dying')
      void new Db(clerk, { text: s.c.text }).lock(LOCK, { timeout: 60_000 })
      const looker = open(s, 'looker')
      await queued(s, looker, 1)
      const next = wait(s, 'next', 5_000)
      await queued(s, looker, 2)
      host.crash()
      await s.sleep(11_000)
      await holder.release()
      await holdsWithin(s, next, WOKEN_MS, 'its release')
    },
    { healMs: 16_000 },
  ),
  // A waiter must confirm a lock that it is granted. Without the confirmation, the lock soon passes to the next waiter.
  scripted(
    'grant-is-held-for-long',
    async (s) => {
      const holder = await open(s, 'holder').lock(LOCK, { ttl: 5_000 })
      const looker = open(s, 'looker')
      const first = wait(s, 'first', 60_000)
      await queued(s, looker, 1)
      const second = wait(s, 'second', 5_000)
      await queued(s, looker, 2)
      await holder.release()
      const lock = await holdsWithin(s, first, WOKEN_MS, 'its release')
      await s.until(() => second.lock !== undefined, 5_000)
      check(second.lock === undefined || !lock.valid, 'lock', () => 'two believe in one lock')
    },
    { healMs: 9_000 },
  ),
  // A lock's holder computes for a long time, so none of its timers run. The holder has two locks, one to test `signal`
  // and one to test `valid`. One lock would not do, because reading either property makes the client notice that lock's
  // expiry.
  scripted('holder-computes-for-long', async (s) => {
    const { host, lock, other, session } = await cutOffHolder(s)
    host.pause(3_000)
    await holdsWithin(s, wait(s, 'waiter', 5_000), 2_000, 'its holder was heard last')
    check(lock.signal.aborted, 'lock', () => 'the signal of a lock that another has is quiet')
    check(!other.valid && !session.valid, 'lock', () => 'something is valid after its time')
  }),
  // A lock's holder is suspended until after the lock has expired. When the holder's host wakes, no time has passed on
  // its monotonic clock.
  scripted('holder-sleeps', async (s) => {
    const { host, lock, session } = await cutOffHolder(s)
    const wakesAt = s.c.kernel.now + 2_500
    host.sleeps(2_500, true)
    await holdsWithin(s, wait(s, 'waiter', 5_000), 2_000, 'its holder fell asleep')
    await s.until(() => s.c.kernel.now > wakesAt)
    check(!lock.valid, 'lock', () => 'a lock that another has is valid after a sleep')
    check(!session.valid, 'lock', () => 'a session that has ended is valid after a sleep')
  }),
  // The client is paused while it acquires a lock, so it reads the reply late and must renew the lock early.
  scripted('lock-is-answered-late', async (s) => {
    const { host, clerk } = s.client('late')
    const db = new Db(clerk, { text: s.c.text })
    await db.kv.put('known', 'v')
    const asked = db.lock(LOCK, { ttl: 3_000 })
    host.pause(2_200)
    const lock = await asked
    await s.sleep(1_500)
    check(lock.valid, 'lock', () => 'a lock is lost in a healthy cluster')
  }),
]
