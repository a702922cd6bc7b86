// Everything at once on a cluster that is troubled in every way: members are killed with kill -9,
// the primary among them, stopped and continued, moved, replaced and handed over, in an order drawn
// from a seed (COPPICE_TEST_SEED), while clients put, compare, make transactions, watch, lock, hold
// sessions, put keys with a ttl and read through caches. Each feature's history then passes its
// judge.
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { checkHistory, parseHistory } from '@coppice/sim'
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { pause, until } from '../../kit/index.mjs'
import { CacheLoad } from '../support/cache-load.ts'
import { killClientProcesses } from '../support/client-process.ts'
import { killLockClients, LockClient, LockRecord } from '../support/lock-clients.ts'
import { Moves } from '../support/moves.ts'
import { allTroubles } from '../support/nemesis.ts'
import { Recorder } from '../support/recorder.ts'
import { SessionLoad } from '../support/session-load.ts'
import { TtlLoad } from '../support/ttl-load.ts'
import { type Watcher, watchersOf, Writer } from '../support/watchers.ts'

const SEED = Number(process.env['COPPICE_TEST_SEED'] ?? 1)
const RUN_MS = 180_000
const CHECK_MS = 20_000
const CLERKS = 3
const WATCHERS = 4
/** A failover takes longer: owners that live lose theirs, too. */
const SESSION_TTL_MS = 1_000
const LEASE_MS = 400
const LOCK_TTL_MS = 1_000
let cluster: Cluster
let db: Db
let history: { readonly recorder: Recorder; readonly moves: readonly Moves[] }
let watched: { readonly writer: Writer; readonly watchers: readonly Watcher[] }
let locks: { readonly record: LockRecord; readonly clients: readonly LockClient[] }
let ttl: TtlLoad
let sessions: SessionLoad
let caches: CacheLoad

beforeAll(async () => {
  cluster = await Cluster.start({ replicas: 5 })
  db = await cluster.connect()
  const { addresses } = cluster
  let done = false
  let stage = 0
  const recorder = new Recorder()
  const moves: Moves[] = []
  const clerks = await Promise.all(Array.from({ length: CLERKS }, () => cluster.connect()))
  const pace = (): Promise<void> => pause(4)
  // Each trouble has keys of its own, so that what is to be judged stays short.
  const stages = async (begins: (mine: number) => Promise<unknown>): Promise<void> => {
    while (!done) await begins(stage)
  }
  const during = (mine: number) => (): boolean => done || stage !== mine
  const write = (clerk: Db): Promise<void> =>
    stages((mine) => recorder.client(clerk, [`h/${mine}/0`, `h/${mine}/1`, `h/${mine}/2`], during(mine), pace))
  const move = (clerk: Db): Promise<void> =>
    stages(async (mine) => {
      const keys = Array.from({ length: 3 }, (_, i) => `h/${mine}/move/${i}`)
      const each = new Moves(recorder, keys, 900)
      moves.push(each)
      await each.open(clerk)
      await each.run(clerk, during(mine), pace)
    })
  const watchers = await watchersOf(cluster, 'w/', WATCHERS)
  locks = { record: await LockRecord.begin(db, 'shared', 'guarded'), clients: newLockClients(addresses) }
  ttl = new TtlLoad(await cluster.connect())
  sessions = new SessionLoad(await cluster.connect(), addresses, 2, SESSION_TTL_MS)
  caches = new CacheLoad(addresses)
  for (const name of ['a', 'b', 'c']) caches.add(name, LEASE_MS)
  await Promise.all([ttl.start(4), sessions.start()])
  watched = { writer: new Writer(db, 'w/', 4, 10), watchers }
  history = { recorder, moves }
  const recorded = Promise.all([...clerks.map(write), move(clerks[0]!)])

  const still: Promise<void>[] = []
  const order = await allTroubles(cluster, SEED, (name) => {
    stage++
    const at = stage
    // In turn a client of each kind stands still for longer than its lease, lock or session lasts:
    // much longer, or so little that one who believed in it for too long still would.
    const times = at % 2 === 0 ? 3 : 1.2
    const inTurn = <C>(clients: readonly C[], turn = at): C => clients[turn % clients.length]!
    still.push(
      standStill(inTurn(caches.clients), LEASE_MS * 1.2),
      standStill(inTurn(caches.clients, at + 1), LEASE_MS * 3),
      standStill(inTurn(sessions.owners), SESSION_TTL_MS * times),
      (async (client) => {
        await client.holds()
        await standStill(client, LOCK_TTL_MS * 2)
      })(inTurn(locks.clients)),
    )
    process.stdout.write(`  ${(performance.now() / 1_000).toFixed(1)} s: ${name}\n`)
  })
  await pause(500)
  done = true
  await Promise.all([recorded, ...still])
  process.stdout.write(`  seed ${SEED}: ${order.join(', ')}\n`)
}, RUN_MS)

afterAll(async () => {
  killLockClients()
  killClientProcesses()
  await cluster?.stop()
})

function newLockClients(addresses: readonly string[]): LockClient[] {
  return Array.from({ length: 3 }, () => new LockClient(addresses, 'shared', 'guarded', LOCK_TTL_MS))
}

/** Its process is stopped and continued. */
async function standStill(client: { signal(name: NodeJS.Signals): void }, ms: number): Promise<void> {
  client.signal('SIGSTOP')
  await pause(ms)
  client.signal('SIGCONT')
}

function verdictOf(text: string): ReturnType<typeof checkHistory> {
  const deadline = performance.now() + CHECK_MS
  return checkHistory(parseHistory(text), { budget: () => performance.now() < deadline })
}

/** A history that is not linearizable is kept, for `coppice check-history FILE`. */
async function expectLinearizable(text: string): Promise<void> {
  const result = await verdictOf(text)
  const file = join(mkdtempSync(join(tmpdir(), 'coppice-history-')), 'features.jsonl')
  if (result.verdict !== 'ok') writeFileSync(file, text)
  expect(result.verdict, result.verdict === 'illegal' ? `${file}: ${result.message}` : file).toBe('ok')
}

test('each kind of fault has changed the group', async () => {
  const causes = (await cluster.view()).state.history.map(({ cause }) => cause)
  const times = (wanted: string): number => causes.filter((cause) => cause === wanted).length
  // Three kinds of trouble take the primary away for longer than it takes to miss it, and four are
  // an operator's.
  expect(times('failover')).toBeGreaterThanOrEqual(2)
  expect(times('operator')).toBeGreaterThanOrEqual(3)
})

test('the history of puts, conditional puts and transactions is linearizable', async () => {
  const { recorder, moves } = history
  await expectLinearizable(recorder.text)
  expect(moves.flatMap(({ problems }) => problems)).toEqual([])
  for (const { moves: made } of moves) expect(made).toBeGreaterThan(0)
  const made = moves.reduce((sum, each) => sum + each.moves, 0)
  process.stdout.write(`  ${recorder.events.length} events, ${made} moves\n`)
})

test('a watch delivers every change once and in order', async () => {
  const { writer, watchers } = watched
  await writer.stop()
  for (const watcher of watchers) await watcher.finish(writer.written)
  expect(writer.written.size).toBeGreaterThan(300)
  process.stdout.write(`  ${writer.written.size} changes, ${watchers.length} watchers\n`)
})

test('fencing tokens only grow, and no stale write is applied', async () => {
  const { record, clients } = locks
  await Promise.all(clients.map((client) => client.end()))
  const journal = await record.finish(db)
  const fenced = clients.reduce((sum, client) => sum + client.times('fenced'), 0)
  expect(journal.grants).toBeGreaterThan(5)
  expect(fenced).toBeGreaterThan(0)
  process.stdout.write(`  ${journal.grants} grants, ${record.writes.length} writes, ${fenced} refused\n`)
})

// By the log's time: no key ends before its ttl is over, and
// none is found by an entry that is stamped 10 ms or more after its end. By the clock of who asked:
// none ends before its ttl is over. Each ends once.
test('no key expires early, or more than one tick late', async () => {
  await ttl.finish()
  expect(ttl.problems).toEqual([])
  expect(ttl.lives.length).toBeGreaterThan(100)
  process.stdout.write(`  ${ttl.lives.length} keys\n`)
})

test('the owner of a session learns of its loss before any client sees its keys disappear', async () => {
  expect(await sessions.finish()).toEqual([])
  expect(sessions.lost).toBeGreaterThan(0)
  expect(sessions.beliefs.length - sessions.lost).toBeGreaterThan(0)
  process.stdout.write(`  ${sessions.beliefs.length} sessions, ${sessions.lost} of them lost\n`)
})

test('the history of cached reads is linearizable', async () => {
  await Promise.all(caches.clients.map((client) => client.end()))
  await expectLinearizable(caches.history)
  expect(caches.hits).toBeGreaterThan(100)
  process.stdout.write(`  ${caches.events} events, ${caches.hits} reads answered by caches, ${caches.misses} not\n`)
})

test('the history of a cache that receives no invalidations is not linearizable', async () => {
  const naive = new CacheLoad(cluster.addresses)
  const names = ['x', 'y']
  for (const name of names) naive.add(name, 'naive')
  await until('writes beside the caches', () => names.every((name) => naive.writesOf(name) >= 50))
  await Promise.all(naive.clients.map((client) => client.end()))
  expect((await verdictOf(naive.history)).verdict).toBe('illegal')
})
