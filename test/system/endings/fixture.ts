// A cluster with one of every object that has public calls.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { command, defineMachine, query } from '@coppice/machine'
import { counter, openWorkspace } from '@coppice/mergeable'
import type { DbOptions } from '@coppice/vkv'
import { onTestFinished } from 'vitest'
import { start } from '../../embedded/support/start.ts'

/** No holder expires within a test, however far it advances the time. */
export const LONG = { ttl: '24h' }

export const mailer = defineMachine({
  name: 'mailer',
  version: 1,
  initial: () => ({}),
  commands: { send: command((_state: object, _: void, context) => context.emit('mail')) },
  queries: { state: query((state: object) => state) },
})

export async function fixtureOf(options?: DbOptions) {
  const patient = { timeout: '1h', ...options }
  const { cluster, db, other } = await start({ groups: { mailer } }, patient)
  const { kv } = db
  const bank = db.bank({ lockTtl: LONG.ttl })
  await bank.open('ada', 1_000)
  await bank.open('bob', 0)
  const dir = mkdtempSync(join(tmpdir(), 'coppice-endings-'))
  const workspace = await openWorkspace(db, { dir })
  onTestFinished(() => workspace.close().finally(() => rmSync(dir, { recursive: true })))
  const machineDb = await cluster.connect({ ...patient, group: 'mailer' })
  return {
    cluster,
    db,
    other,
    machineDb,
    kv,
    bank,
    workspace,
    copy: await workspace.open('copy', counter()),
    machine: machineDb.machine(mailer),
    written: await kv.put('written', 'v'),
    lock: await db.lock('held', LONG),
    detached: await db.lock('detached', LONG),
    lead: await db.elect('led', LONG),
    session: await db.session(LONG),
    semaphore: db.semaphore('permits', { limit: 10 }),
    registration: await kv.register('registered', 'v', LONG),
    mirror: await kv.mirror('mirrored/'),
    cache: db.cached(),
    queue: db.queue<string>('jobs'),
  }
}

export type Fixture = Awaited<ReturnType<typeof fixtureOf>>

/** The objects whose methods the table must name. */
export function objectsOf(f: Fixture): Record<string, object> {
  const { db, kv, lock, lead, session, semaphore, registration, mirror, cache, bank, workspace, copy } = f
  const [txn, range, watch] = [kv.txn(), kv.range(), kv.watch('')]
  const [topicWatch, effectWorker] = [f.machine.watch('topic'), mailer.handleEffects(f.machineDb, {})]
  const queues = { queue: f.queue, worker: f.queue.work(() => undefined) }
  const holders = { lock, lead, session, semaphore, registration }
  return {
    db,
    kv,
    txn,
    range,
    watch,
    mirror,
    cache,
    bank,
    quotas: db.quotas,
    ...holders,
    ...queues,
    workspace,
    copy,
    topicWatch,
    effectWorker,
  }
}
