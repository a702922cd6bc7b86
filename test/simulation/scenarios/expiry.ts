// Directed scenarios about expiry by the log's time: keys with a ttl, sessions and idempotency keys (PROTOCOL 6, expiry
// by log position).
import { MAX_SESSION_KEYS } from '@coppice/protocol'
import { Db, type HeldLock } from '@coppice/vkv/core'
import { FIRST_TXN_PARTS } from '@coppice/vkv/internal'
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { refusalOf, type Script, type Scripted, scripted } from '../kit/script.ts'

/**
 * The interval between two ticks, in ms of the primary's clock. ROUNDING_MS is the allowance for rounding and for
 * network delays.
 */
const TICK_MS = 10
const ROUNDING_MS = 3

function connect(s: Script, client: Scripted): Db {
  s.w.endings.watch()
  return new Db(client.clerk, { text: s.c.text })
}

const ONCE = { idempotencyKey: 'order 7' }

/**
 * A process makes a write with an idempotency key and then dies. Other processes repeat the write, and must all get the
 * same reply, whatever was written in between.
 */
async function repeated(s: Script, write: (db: Db) => Promise<string>): Promise<void> {
  const first = s.client('first')
  const next = (): number => s.members[0]!.view!.nextIndex
  const db = connect(s, first)
  await first.puts('x', 1)
  const begun = next()
  void write(db)
  await s.until(() => next() > begun)
  first.host.crash()
  const answers = new Set<string>()
  for (const name of ['second', 'third']) {
    const other = connect(s, s.client(name))
    answers.add(await write(other))
    await other.kv.put('order', 'shipped')
  }
  check(answers.size === 1, 'endings', () => `the order is paid and answered with ${[...answers].join(' and ')}`)
}

/**
 * Makes the request of `call` go into a log record that the primary began long before. The record stays open because a
 * backup's disk hangs.
 */
async function besideOldRecord<T>(s: Script, call: () => Promise<T>): Promise<T> {
  const [primary, backup] = s.members
  const writer = s.client('writer')
  await writer.puts('x', 2)
  backup!.disk.hanging = true
  const next = (): number => primary!.view!.nextIndex
  const begun = next()
  const first = writer.put('x')
  await s.until(() => next() > begun)
  await s.sleep(2)
  const second = writer.put('y')
  await s.until(() => next() > begun + 1)
  await s.sleep(400)
  const called = next()
  const third = call()
  await s.until(() => next() > called)
  backup!.disk.release()
  await Promise.all([first, second])
  return third
}

/** Creates a client that is already registered, so its next call is a single entry. */
async function registered(s: Script, name: string): Promise<{ db: Db; client: Scripted }> {
  const client = s.client(name)
  await client.puts('x', 1)
  return { db: connect(s, client), client }
}

async function inOldRecord(s: Script, putLasting: (db: Db) => Promise<void>): Promise<void> {
  const { db } = await registered(s, 'owner')
  await besideOldRecord(s, () => putLasting(db))
  await s.until(() => s.w.endings.expired === 1)
}

/**
 * Pauses a lock's holder until another client has acquired the lock. Checks that the first holder no longer regards its
 * lock as valid.
 */
async function lastsAsBelieved(s: Script, lock: HeldLock, holder: Scripted): Promise<void> {
  holder.host.pause(3_000)
  await connect(s, s.client('next')).lock('l', { timeout: 5_000 })
  check(!lock.valid, 'lock', () => 'a holder believes in its lock while another has it')
}

export const ENDING_SCENARIOS: readonly Scenario[] = [
  // Keys expire in the same tick at every member, never early and at most one tick late. A key that was rewritten
  // stays.
  scripted('keys-end-in-their-tick', async (s) => {
    const db = connect(s, s.client('writer'))
    const { drift } = s.c.plan.params
    for (let i = 1; i <= 5; i++) {
      const key = `t/${i}`
      await s.w.endings.put(db, key, 120, 5_000)
      const answered = s.c.kernel.now
      await db.kv.put(`stays/${i}`, 'v', { ttl: 60 })
      await db.kv.put(`stays/${i}`, 'w')
      const latest = answered + (120 + TICK_MS + ROUNDING_MS) / (1 - drift)
      const ended = await s.until(() => s.w.endings.expired === i, latest - s.c.kernel.now)
      check(ended, 'endings', () => `${key} has not ended at ${latest}`)
      // Wait until the tick that expired the key is committed.
      await s.sleep(20)
      check((await db.kv.get(key)) === undefined, 'endings', () => `${key} is read after its end`)
      check((await db.kv.get(`stays/${i}`)) === 'w', 'endings', () => `stays/${i} has ended`)
    }
  }),
  // A put with a ttl goes into a log record that the primary began more than one ttl ago. The next scenario does the
  // same with a transaction.
  scripted('ttl-in-a-record-begun-earlier', (s) => inOldRecord(s, (db) => s.w.endings.put(db, 't/1', 60, 5_000))),
  scripted('ttl-of-a-transaction-in-a-record-begun-earlier', (s) =>
    inOldRecord(s, (db) => s.w.endings.putByTxn(db, 't/1', 60, 5_000)),
  ),
  // The primary is paused until after a key's expiry time. When the primary resumes, it processes the requests that
  // arrived meanwhile before its timer fires.
  scripted('primary-stands-still-past-a-ttl', async (s) => {
    const writer = s.client('writer')
    const db = connect(s, writer)
    for (let i = 1; i <= 2; i++) {
      await Promise.all([s.w.endings.put(db, `t/${i}`, 150, 5_000), s.w.endings.put(db, `t/${i}+`, 150, 5_000)])
      s.members[0]!.pause(400)
      await writer.puts('x', 1)
      await s.until(() => s.w.endings.expired === 2 * i)
    }
  }),
  // The log's time advances while the primary's host is suspended, and the next epoch starts with that later time. Keys
  // that are due by then must expire before anything else happens. By the primary's own clock, however, the last tick
  // was only a moment ago.
  scripted('primary-sleeps-past-a-ttl-and-leads-on', async (s) => {
    const writer = s.client('writer')
    const db = connect(s, writer)
    const [primary, , last] = s.members
    // One key expires every 8 ms, including at the moment when the primary's host is suspended.
    const lasting = Array.from({ length: 150 }, (_, i) => s.w.endings.put(db, `t/${i}`, 800 + 8 * i, 5_000))
    await Promise.all(lasting)
    const stop = s.onMessage((_from, to, { kind }) => {
      if (kind !== 'seal' || to !== primary!.id) return
      stop()
      primary!.sleeps(400, false)
    })
    s.crash(last!)
    const waiting = writer.puts('x', 20)
    await s.until(() => s.running(2))
    await waiting
    await s.until(() => s.w.endings.expired === lasting.length)
  }),
  // A session stays alive for many times its ttl and survives the death of the primary. When the process that owns the
  // session dies, the session expires together with its keys.
  scripted(
    'session-outlives-its-ttl-and-a-primary',
    async (s) => {
      const owner = s.client('owner')
      const db = connect(s, owner)
      const other = connect(s, s.client('other'))
      const session = await db.session({ ttl: 2_000 })
      s.w.endings.own(session, owner.host)
      await db.kv.put('e/1', 'v', { session })
      await db.kv.put('e/2', 'v', { session })
      await s.sleep(3_000)
      s.crash(s.members[0]!)
      await s.until(() => s.running(2))
      await s.sleep(2_500)
      check(session.valid && (await other.kv.get('e/1')) === 'v', 'endings', () => 'the session did not live on')
      owner.host.crash()
      await s.until(() => s.w.endings.ended === 1)
      // Wait until the session's expiry is committed.
      await s.sleep(20)
      const left = await other.kv.getMany(['e/1', 'e/2'])
      check(
        left.every((value) => value === undefined),
        'endings',
        () => 'keys outlive their session',
      )
    },
    { healMs: 12_000 },
  ),
  // A session's keep-alive reaches the store, but the reply is delayed, and no later keep-alive gets through. The
  // client must count the ttl from when it sent the keep-alive.
  scripted(
    'answer-of-a-keep-alive-comes-late',
    async (s) => {
      const owner = s.client('owner')
      const db = connect(s, owner)
      const session = await db.session({ ttl: 3_000 })
      s.w.endings.own(session, owner.host)
      await db.kv.put('e/1', 'v', { session })
      const servers = s.c.replicas.map((r) => r.id)
      await s.sleep(800)
      for (const id of servers) s.c.network.block(id, owner.host.id)
      await s.sleep(1_650)
      for (const id of servers) {
        s.c.network.block(owner.host.id, id)
        s.c.network.unblock(id, owner.host.id)
      }
      await s.until(() => s.w.endings.ended === 1, 3_500)
      check(s.w.endings.ended === 1, 'scenario', () => 'the session has not ended')
    },
    { healMs: 9_000 },
  ),
  // The process that wrote under an idempotency key dies when it gets its reply, and other processes repeat the write.
  scripted('repeated-under-its-idempotency-key', (s) =>
    repeated(s, async (db) => `${(await db.kv.put('order', 'paid', ONCE)).version}`),
  ),
  scripted('transaction-repeated-under-its-idempotency-key', (s) =>
    repeated(s, async (db) => {
      const { version, results } = await db.kv.txn().get('order').put('order', 'paid').commit(ONCE)
      return JSON.stringify([version, results])
    }),
  ),
  // Transactions give keys a ttl in either branch, and bind some keys to a session. The bound keys expire with the
  // session, and no key can be bound to the session afterwards.
  scripted('keys-of-transactions-end', async (s) => {
    const owner = s.client('owner')
    const db = connect(s, owner)
    await s.w.endings.putByTxn(db, 't/1', 120, 5_000)
    await s.w.endings.putByTxn(db, 't/2', 120, 5_000, true)
    const allEnd = await s.until(() => s.w.endings.expired === 2, 1_000)
    check(allEnd, 'endings', () => 'keys that transactions wrote with a ttl have not ended')
    const session = await db.session({ ttl: 2_000 })
    s.w.endings.own(session, owner.host)
    const bound = { session }
    await db.kv.txn().put('e/1', 'v', bound).put('e/2', 'v', bound).put('stays', 'v').commit()
    await db.kv.txn().put('e/2', 'w').delete('e/3').commit()
    await session.close()
    const left = await db.kv.getMany(['e/1', 'e/2', 'stays'])
    check(`${left.join()}` === ',w,v', 'endings', () => `after its session has ended there are ${left.join()}`)
    const refused = await refusalOf(db.kv.txn().put('other', 'v').put('e/1', 'v', bound).commit())
    check(refused === 'SESSION_ENDED', 'endings', () => `a key was bound to a session that has ended: ${refused}`)
    check((await db.kv.get('other')) === undefined, 'endings', () => 'a transaction that was refused has written')
  }),
  // A session gets the maximum number of keys. The last transaction binds one key too many.
  scripted('session-filled-by-transactions', async (s) => {
    const owner = s.client('owner')
    const db = connect(s, owner)
    const session = await db.session({ ttl: 30_000 })
    s.w.endings.own(session, owner.host)
    let next = 0
    const bind = async (keys: number): Promise<void> => {
      const txn = db.kv.txn()
      for (let i = 0; i < keys; i++) txn.put(`e/${next + i}`, 'v', { session })
      await txn.commit()
      next += keys
    }
    const remaining = MAX_SESSION_KEYS - 1
    while (next < remaining) await bind(Math.min(remaining - next, FIRST_TXN_PARTS))
    const refused = await refusalOf(bind(2))
    check(refused === 'LIMIT_REACHED', 'endings', () => `one key too many was bound: ${refused}`)
    await bind(1)
    await session.close()
    check((await db.kv.count({ prefix: 'e/' })) === 0, 'endings', () => 'keys outlive their session')
  }),
  scripted('lock-is-taken-in-a-record-begun-earlier', async (s) => {
    const { db, client } = await registered(s, 'holder')
    await lastsAsBelieved(s, await besideOldRecord(s, () => db.lock('l', { ttl: 800 })), client)
  }),
  scripted('lock-is-renewed-in-a-record-begun-earlier', async (s) => {
    const { db, client } = await registered(s, 'holder')
    const lock = await db.lock('l', { ttl: 800 })
    await besideOldRecord(s, () => lock.extend())
    await lastsAsBelieved(s, lock, client)
  }),
  // A client caches a key that has a ttl, and receives the remaining ttl with the value. The client is then paused and
  // gets no notification, so its cache must expire the key from that ttl alone.
  scripted('key-that-ends-is-cached-in-a-record-begun-earlier', async (s) => {
    const { db, client } = await registered(s, 'reader')
    const cache = db.cached({ lease: 10_000 })
    await cache.get('other')
    await s.w.endings.put(db, 't/1', 1_000, 5_000)
    await besideOldRecord(s, () => cache.get('t/1'))
    client.host.pause(1_000)
    await s.until(() => s.w.endings.expired === 1)
    await s.sleep(20)
    check((await cache.get('t/1')) === undefined, 'endings', () => 'a cache answers a key that has ended')
  }),
]
