// Processes share a lock and are killed and stopped, while the cluster loses its primary and is reconfigured. The
// changes of the lock and of the guarded key are checked in log order: fencing tokens only grow, the longest waiter is
// next, and no write of an expired holder is applied.
import type { ChildProcess } from 'node:child_process'
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import { pause, until } from '../../kit/index.mjs'
import { killLockClients, LockClient, LockRecord } from '../support/lock-clients.ts'

const CLIENTS = 5
const LOCK = 'shared'
const KEY = 'guarded'
const TTL_MS = 1_000
/** The ttl of `coppice lock` and `elect`. With it, a running holder keeps its lock through a stall of two seconds. */
const COMMAND_TTL = '6s'
let cluster: Cluster
let db: Db

beforeAll(async () => {
  cluster = await Cluster.start({ replicas: 5 })
  db = await cluster.connect()
})
afterAll(async () => {
  killLockClients()
  await cluster?.stop()
})

const newClient = (): LockClient => new LockClient(cluster.addresses, LOCK, KEY, TTL_MS)

test('fencing and the queue hold while clients and members are killed and stopped', async () => {
  const record = await LockRecord.begin(db, LOCK, KEY)
  let using = Array.from({ length: CLIENTS }, () => newClient())
  const all = [...using]
  await until('every client to hold it once', () => using.every((client) => client.times('held') > 0))

  const refusals = (): number => all.reduce((sum, client) => sum + client.times('fenced'), 0)
  // A holder stands still for longer than its lock lasts, and goes on writing. It holds the lock for only 100 ms, so a
  // signal may come after its last write.
  for (let i = 0; i < 3 || (refusals() === 0 && i < 2 * CLIENTS); i++) {
    const stopped = using[i % CLIENTS]!
    await stopped.holds()
    stopped.signal('SIGSTOP')
    await pause(TTL_MS * 2)
    stopped.signal('SIGCONT')
  }
  // A holder dies; and one that waits.
  for (const victim of using.slice(0, 2)) {
    await victim.holds()
    if (victim === using[1]) await pause(150)
    victim.signal('SIGKILL')
    await victim.ended
  }
  const fresh = [newClient(), newClient()]
  all.push(...fresh)
  using = [...using.slice(2), ...fresh]
  const primary = await cluster.primary()
  await primary.kill()
  await Promise.all(using.map((client) => client.holds()))
  await primary.start()
  const { members } = (await cluster.view()).state
  const others = cluster.replicas.map(({ id }) => id).filter((id) => id !== members[0])
  // The change is refused until the restarted server has reported to the config leader.
  let requests = 0
  await until('a reconfiguration', async () => {
    const { ok } = await cluster.admin.reconfigure(others.slice(0, 3), `while-locked-${requests++}`)
    return ok
  })
  await Promise.all(using.map((client) => client.holds()))
  const grants = (): number => all.reduce((sum, client) => sum + client.times('held'), 0)
  await until('enough to judge', () => grants() > 20 && record.writes.length > 100)

  await Promise.all(using.map((client) => client.end()))
  const journal = await record.finish(db)
  expect(journal.grants).toBeGreaterThan(20)
  expect(record.writes.length).toBeGreaterThan(100)
  // Those that stood still were refused.
  expect(refusals()).toBeGreaterThan(0)
})

test('lock ends its command and exits with 4 after it was stopped for longer than its ttl', async () => {
  let holder: ChildProcess | undefined
  const begun: string[] = []
  const command = ['sh', '-c', 'echo $COPPICE_LOCK_TOKEN; sleep 600']
  const ran = runCommand(
    ['lock', 'cli', '--ttl', COMMAND_TTL, '--config', cluster.addresses.join(','), '--', ...command],
    {
      onStarted: (child) => {
        holder = child
        child.stdout!.on('data', (data) => begun.push(String(data)))
      },
    },
  )
  await until('the command to run', () => begun.length > 0)
  holder!.kill('SIGSTOP')
  const next = await db.lock('cli', { timeout: '30s' })
  holder!.kill('SIGCONT')
  const { code, out } = await ran
  expect(code).toBe(4)
  expect(next.taken).toBe('expired')
  expect(next.token).toBeGreaterThan(Number(out))
  await next.release()
})

test('with coppice elect, the next candidate replaces a stopped leader, which campaigns again', async () => {
  const started: ChildProcess[] = []
  /** Tokens that each one's command got, as they come. */
  const reported: string[] = []
  const campaign = (value: string) =>
    runCommand(
      [
        'elect',
        'boss',
        '--ttl',
        COMMAND_TTL,
        '--value',
        value,
        '--config',
        cluster.addresses.join(','),
        '--',
        'sh',
        '-c',
        'echo $COPPICE_LEADER_TOKEN; sleep 600',
      ],
      {
        onStarted: (child) => {
          const number = started.push(child) - 1
          reported.push('')
          child.stdout!.on('data', (data) => (reported[number] += String(data)))
        },
      },
    )
  const tokensOf = (number: number): number[] => (reported[number] ?? '').split('\n').slice(0, -1).map(Number)
  /** Becomes true when that one's command was begun with a token above this. */
  const leadsAbove = (number: number, token: number): Promise<number> =>
    until(`leadership of ${number}`, () => tokensOf(number).findLast((each) => each > token))
  const first = campaign('one')
  const one = await leadsAbove(0, 0)
  const second = campaign('two')
  await until('a candidate', async () => (await waitersOf('boss')) === 1)
  started[0]!.kill('SIGSTOP')
  const two = await leadsAbove(1, one)
  expect(await db.leader('boss')).toMatchObject({ value: 'two' })
  started[0]!.kill('SIGCONT')
  // It has ended its command and stands in the queue again.
  await until('the campaign to begin again', async () => (await waitersOf('boss')) === 1)
  started[1]!.kill('SIGTERM')
  await leadsAbove(0, two)
  expect(await db.leader('boss')).toMatchObject({ value: 'one' })
  started[0]!.kill('SIGTERM')
  await Promise.all([first, second])
  await until('nobody to lead', async () => (await db.leader('boss')) === undefined)
})

async function waitersOf(name: string): Promise<number> {
  for await (const lock of db.locks({ prefix: name })) if (lock.name === name) return lock.waiters
  return 0
}
