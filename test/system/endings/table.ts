// Every public method of the client and of mergeable values, by the way in which it ends. The adapters have their rows in
// adapters/harness/endings.test.ts.
import { once } from 'node:events'
import { LONG, mailer, type Fixture } from './fixture.ts'

type Signal = { readonly signal?: AbortSignal }
type Row = (f: Fixture, o: Signal) => Promise<unknown>

const nothing = (): void => undefined

async function consume<T>(loop: AsyncIterable<T>, body: (item: T) => unknown = nothing): Promise<void> {
  for await (const item of loop) await body(item)
}

/** Calls that wait for the store. */
export const CALLS: Record<string, Row> = {
  'db.lock': (f, o) => f.db.lock('a', { ...LONG, ...o }).then((lock) => lock.release()),
  'db.withLock': (f, o) => f.db.withLock('b', { ...LONG, ...o }, nothing),
  'db.withLocks': (f, o) => f.db.withLocks(['c', 'd'], { ...LONG, ...o }, nothing),
  'db.releaseLock': (f, o) => f.db.releaseLock('e', o),
  'db.elect': (f, o) => f.db.elect('f', { ...LONG, ...o }),
  'db.leader': (f, o) => f.db.leader('led', o),
  'db.locks': (f, o) => consume(f.db.locks(o)),
  'db.session': (f, o) => f.db.session({ ...LONG, ...o }),
  'db.sessions': (f, o) => consume(f.db.sessions(o)),
  'db.revokeSession': (f, o) => f.db.revokeSession(1, o),
  'db.time': (f, o) => f.db.time(o),
  'kv.get': (f, o) => f.kv.get('k', o),
  'kv.has': (f, o) => f.kv.has('k', o),
  'kv.getEntry': (f, o) => f.kv.getEntry('k', o),
  'kv.getMany': (f, o) => f.kv.getMany(['k'], o),
  'kv.getEntries': (f, o) => f.kv.getEntries(['k'], o),
  'kv.range': (f, o) => consume(f.kv.bytes.range({ prefix: 'k', ...o })),
  'kv.keys': (f, o) => consume(f.kv.keys(o)),
  'kv.sizes': (f, o) => consume(f.kv.sizes(o)),
  'kv.children': (f, o) => consume(f.kv.children(o)),
  'kv.count': (f, o) => f.kv.count(o),
  'kv.history': (f, o) => consume(f.kv.history('written', o)),
  'kv.changed': (f, o) => consume(f.kv.changed({ prefix: 'k', since: f.written.version, ...o })),
  'kv.indexAgo': (f, o) => f.kv.indexAgo(0, o),
  'kv.mirror': (f, o) => f.kv.mirror('k', o),
  'kv.register': (f, o) => f.kv.register('r', 'v', { ...LONG, ...o }),
  'kv.put': (f, o) => f.kv.put('k', 'v', o),
  'kv.putMany': (f, o) => f.kv.putMany([{ key: 'k', value: 'v' }], o),
  'kv.delete': (f, o) => f.kv.delete('k', o),
  'kv.deleteMany': (f, o) => f.kv.deleteMany(['k'], o),
  'kv.deleteRange': (f, o) => f.kv.deleteRange({ prefix: 'k', ...o }),
  'kv.condPut': (f, o) => f.kv.condPut('k', undefined, 'v', o),
  'kv.increment': (f, o) => f.kv.increment('n', 1, o),
  'kv.expire': (f, o) => f.kv.expire('k', '1h', o),
  'kv.update': (f, o) => f.kv.update('u', () => 'v', o),
  'kv.transact': (f, o) => f.kv.transact(async (t) => t.put('t', (await t.get('t')) ?? 'v'), o),
  'kv.getMergeable': (f, o) => f.kv.getMergeable('copy', o),
  'txn.commit': (f, o) => f.kv.txn().put('k', 'v').commit(o),
  'range.pages': (f, o) => consume(f.kv.keys(o).pages()),
  'range.toArray': (f, o) => f.kv.keys(o).toArray(),
  'mirror.waitFor': (f, o) => f.mirror.waitFor(undefined, o),
  'registration.update': (f, o) => f.registration.update('w', o),
  'cache.get': (f, o) => f.cache.get('cached', o),
  'cache.put': (f, o) => f.cache.put('cached', 'v', o),
  'cache.delete': (f, o) => f.cache.delete('cached', o),
  'lock.extend': (f, o) => f.lock.extend(undefined, o),
  'lock.say': (f, o) => f.lock.say(new Uint8Array(1), o),
  'lock.detach': (f, o) => f.detached.detach(o),
  'lead.proclaim': (f, o) => f.lead.proclaim('v', o),
  'semaphore.acquire': (f, o) => f.semaphore.acquire({ ...LONG, ...o }).then((permit) => permit.release()),
  'semaphore.withPermit': (f, o) => f.semaphore.withPermit(nothing, { ...LONG, ...o }),
  'db.queues': (f, o) => consume(f.db.queues(o)),
  'queue.idle': (f, o) => f.queue.idle(o),
  'queue.enqueue': (f, o) => f.queue.enqueue('data', { id: 'job', ...o }),
  'queue.get': (f, o) => f.queue.get('job', o),
  'queue.counts': (f, o) => f.queue.counts(o),
  'queue.retry': (f, o) => f.queue.retry('job', o),
  'queue.cancel': (f, o) => f.queue.cancel('job', o),
  'queue.dead': (f, o) => consume(f.queue.dead(o)),
  'queue.jobs': (f, o) => consume(f.queue.jobs(o)),
  'queue.jobsWithoutData': (f, o) => consume(f.queue.jobsWithoutData(o)),
  'queue.info': (f, o) => f.queue.info(o),
  'queue.clear': (f, o) => f.queue.clear({ state: 'dead', ...o }),
  'queue.clearInBatches': (f, o) => consume(f.queue.clearInBatches({ state: 'dead', ...o })),
  'queue.limit': (f, o) => f.queue.limit({ running: 5 }, o),
  'queue.changeLimit': (f, o) => f.queue.changeLimit('resume', o),
  'quotas.set': (f, o) => f.db.quotas.set('limited/', 1_000_000, o),
  'quotas.list': (f, o) => f.db.quotas.list(o),
  'quotas.delete': (f, o) => f.db.quotas.delete('limited/', o),
  'bank.open': (f, o) => f.bank.open('cy', 0, o),
  'bank.balance': (f, o) => f.bank.balance('ada', o),
  'bank.accounts': (f, o) => f.bank.accounts(o),
  'bank.transfer': (f, o) => f.bank.transfer('ada', 'bob', 1, o),
  'bank.recover': (f, o) => f.bank.recover(o),
  'bank.audit': (f, o) => f.bank.audit(o),
  'copy.pull': (f, o) => f.copy.pull(o),
  // These send their edits with `kv.merge`.
  'copy.sync': (f, o) => (f.copy.edit((n) => n.add(1)), f.copy.sync(o)),
  'workspace.sync': (f, o) => (f.copy.edit((n) => n.add(1)), f.workspace.sync(undefined, o)),
  'machine.command': (f, o) => f.machine.send(undefined, o),
  'machine.query': (f, o) => f.machine.state(undefined, o),
}

/** The calls that a drain refuses, because what they start has no end. */
export const ENDLESS = ['db.elect', 'kv.register']

/** Loops without an end. Each calls `body` in its body. */
export const LOOPS: Record<string, (f: Fixture, o: Signal, body: () => void) => Promise<unknown>> = {
  'db.campaign': (f, o, body) =>
    consume(
      f.db.campaign('campaign', { ...LONG, ...o }),
      ({ signal }) => (body(), signal.aborted || once(signal, 'abort')),
    ),
  'db.campaign as a candidate': (f, o, body) => (body(), consume(f.db.campaign('held', o))),
  'db.observe': (f, o, body) => consume(f.db.observe('led', o), body),
  'kv.watch': (f, o, body) => consume(f.kv.watch('k', o), body),
  'copy.live': (f, o, body) => consume(f.copy.live(o), body),
  'machine.watch': async (f, o, body) => {
    const watch = f.machine.watch('topic', o)
    await watch.ready.then(body)
    await consume(watch)
  },
}

/** Workers, which end by their `close` instead of a signal. Each returns its worker. */
export const WORKERS: Record<string, (f: Fixture) => { close(): Promise<void>; readonly error: unknown }> = {
  'queue.work': (f) => f.queue.work(nothing),
  'machine.handleEffects': (f) => mailer.handleEffects(f.machineDb, { mail: nothing }),
}

/** Calls that give something up. */
export const FAREWELLS: Record<string, (f: Fixture) => Promise<unknown>> = {
  'lock.release': (f) => f.lock.release(),
  'lock.abandon': (f) => f.detached.abandon(),
  'lead.resign': (f) => f.lead.resign(),
  'session.close': (f) => f.session.close(),
  'registration.close': (f) => f.registration.close(),
  'cache.close': (f) => f.cache.close(),
  'workspace.close': (f) => f.workspace.close(),
}

/** Methods that the rows above use, or that are the endings themselves. */
export const PARTS: Record<string, string> = {
  db: 'close closeWorkers drain waitUntil resolve',
  kv: 'merge',
  copy: 'settle',
  watch: 'next return',
  topicWatch: 'next return',
  effectWorker: 'close',
  worker: 'close idle',
}

/** Methods that never wait for the store, and internal ones. */
export const IMMEDIATE: Record<string, string> = {
  db: 'onState semaphore cached machine bank queue toJSON',
  kv: 'json with prefix typed guarded txn',
  txn: 'in dynamic check if unchanged unchangedSpan checkSizeWith put putEntry delete increment enqueue cancel changeJob completing get else',
  mirror: 'get has keys values entries forEach onChange onConnection close',
  lock: 'onState handOut occupy keep checkNotLost interrupt interruptOnDrain',
  lead: 'onState',
  session: 'onState handOut kept lose fail',
  workspace: 'open txn',
  copy: 'edit text undo saved resolve discard',
}
