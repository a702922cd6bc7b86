// Queues on real servers: their promise through faults, and coppice queue with the metrics.
import { connect } from '@coppice/vkv'
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { expectExactBalance } from '../support/queue-load.ts'

const ONE_SERVER = ['--replicas', '1', '--config-servers', '1', '--spares', '0']

test(
  'jobs each add to a balance exactly once, through kills, a freeze, a deployment, a full stop and a purge',
  { timeout: 300_000 },
  () => expectExactBalance(360, 1),
)

test('an operator sees the dead jobs, retries, cancels and clears them, and limits the queue', async () => {
  const cluster = await Cluster.start({ configServers: 1, replicas: 3 })
  onTestFinished(() => cluster.stop())
  const coppice = (...args: string[]) => runCommand(['--config', cluster.addresses.join(','), 'queue', ...args])
  const json = async (...args: string[]): Promise<unknown> => JSON.parse((await coppice(...args, '-o', 'json')).out)
  const db = await cluster.connect()
  const queue = db.queue('mail', { attempts: 1 })
  const worker = queue.work(() => Promise.reject(new Error('no such\nmailbox')))
  for (const id of ['a', 'b', 'c']) await queue.enqueue({ to: id }, { id })
  await worker.idle()
  await worker.close()
  await db.queue('other').enqueue(1)

  const counts = { ready: 0, delayed: 0, running: 0, dead: 3 }
  expect(await json('ls', 'm')).toEqual({
    queues: [{ name: 'mail', ...counts, oldestReadyMs: 0, workers: 0, paused: false }],
  })
  expect((await coppice('ls')).out).toMatch(/^mail +0 +0 +0 +3 +0\s*\nother +1 +0 +0 +0 +\S/m)
  expect((await coppice('show', 'mail', '--limit', '2')).out).toMatch(/3 dead\n.*\na .*mailbox.*\nb .*\n… and 1 more/)
  expect(await json('show', 'mail', 'a')).toMatchObject({
    state: 'dead',
    data: { to: 'a' },
    error: expect.stringMatching(/^Error: no such\nmailbox\n/),
  })
  const metrics = await (await fetch(`http://${(await cluster.primary()).address}/metrics`)).text()
  expect(metrics).toMatch(/^coppice_queue_jobs\{queue="mail",state="dead".*\} 3$/m)
  expect(metrics).toMatch(/^coppice_queue_oldest_ready_seconds\{queue="other".*\} [\d.]*[1-9]/m)
  expect(metrics).toMatch(/^coppice_queue_attempts_total\{queue="mail",outcome="failed".*\} 3$/m)
  expect(metrics).toMatch(/^coppice_queue_starts_total\{queue="mail".*\} 3$/m)
  expect(metrics).toMatch(/^coppice_queue_workers\{queue="other".*\} 0$/m)
  const doctor = await runCommand(['--config', cluster.addresses.join(','), 'doctor', '-o', 'json'])
  expect(JSON.parse(doctor.out).findings).toEqual(
    expect.arrayContaining([
      expect.objectContaining({ name: 'queue-backlog', cause: expect.stringContaining('the queue "other"') }),
      expect.objectContaining({ name: 'dead-jobs', cause: 'group main has 3 dead jobs in the queue "mail"' }),
    ]),
  )

  expect(await json('retry', 'mail', 'a')).toEqual({ queue: 'mail', id: 'a', retried: 1 })
  expect(await coppice('cancel', 'mail', 'b')).toMatchObject({ code: 0, out: 'cancelled job b\n' })
  expect(await json('retry', 'mail', '--all')).toEqual({ queue: 'mail', retried: 1 })
  expect(await queue.counts()).toEqual({ ...counts, ready: 2, dead: 0 })
  for (const verb of ['show', 'retry', 'cancel']) expect((await coppice(verb, 'mail', 'b')).code).toBe(3)

  expect(await json('jobs', 'mail', '--state', 'ready', '--limit', '1')).toMatchObject({
    jobs: [{ id: 'a' }],
    more: true,
  })
  await json('pause', 'mail')
  const limit = { running: 2, rate: { max: 50, per: 60_000 } }
  expect(await json('limit', 'mail', '--running', '2', '--rate', '50/1m')).toEqual({
    queue: 'mail',
    paused: true,
    limit,
  })
  expect(await json('resume', 'mail')).toEqual({ queue: 'mail', paused: false, limit })
  expect((await coppice('clear', 'mail', '--state', 'ready')).code).toBe(2)
  expect(await json('clear', 'mail', '--state', 'ready', '--older-than', '1h', '--yes')).toMatchObject({ deleted: 0 })
  expect(await json('clear', 'mail', '--state', 'ready', '--yes')).toMatchObject({ deleted: 2 })
  expect((await coppice('limit', 'mail', '--none')).out).toBe('the limit of mail: none\n')
  for (const verb of ['show', 'jobs', 'pause'])
    expect(await coppice(verb, 'mail')).toMatchObject({ code: 3, err: expect.stringContaining('is unknown') })
})

test('a backup has the jobs, with the payloads that are in the value files', { timeout: 300_000 }, async () => {
  const [source, target] = [Host.dev(), Host.dev()]
  onTestFinished(() => Promise.all([source.remove(), target.remove()]).then(() => undefined))
  await source.start(ONE_SERVER)
  const db = await connect(source.url, { timeout: '2m' })
  const payloads = Array.from({ length: 24 }, (_, i) => String(i).padEnd(2 ** 20, '.'))
  for (const payload of payloads) await db.queue('large').enqueue(payload)
  await db.queue('large').limit({ running: 1 })
  await db.close()
  const file = `${source.dataDir}.backup`
  await source.succeed('backup', file)
  await target.start([...ONE_SERVER, '--restore', file])

  await using restored = await connect(target.url, { timeout: '2m' })
  expect(await Array.fromAsync(restored.queues())).toMatchObject([{ name: 'large', limit: { running: 1 } }])
  const matches: boolean[] = []
  await restored
    .queue('large')
    .work(({ data }) => matches.push(data === payloads[matches.length]))
    .idle()
  expect(matches).toEqual(payloads.map(() => true))
})
