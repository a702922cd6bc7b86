// Queues on real servers: their promise through faults, and coppice queue with the metrics.
import { connect } from '@coppice/vkv'
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { expectExactBalance } from '../support/queue-load.ts'

const ONE_SERVER = ['--replicas', '1', '--config-servers', '1', '--spares', '0']

test(
  'jobs each add to a balance exactly once, through kills, a freeze, a full stop and a purge',
  { timeout: 300_000 },
  () => expectExactBalance(300, 1),
)

test('an operator sees the dead jobs, and retries and cancels them', async () => {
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
  expect(await json('ls', 'm')).toEqual({ queues: [{ name: 'mail', ...counts, oldestReadyMs: 0 }] })
  expect((await coppice('ls')).out).toMatch(/^mail +0 +0 +0 +3\s*\nother +1 +0 +0 +0 +\S/m)
  expect((await coppice('show', 'mail', '--limit', '2')).out).toMatch(/3 dead\n.*\na .*mailbox.*\nb .*\n… and 1 more/)
  expect(await json('show', 'mail', 'a')).toMatchObject({ state: 'dead', data: { to: 'a' }, error: 'no such\nmailbox' })
  const metrics = await (await fetch(`http://${(await cluster.primary()).address}/metrics`)).text()
  expect(metrics).toMatch(/^coppice_queue_jobs\{queue="mail",state="dead".*\} 3$/m)
  expect(metrics).toMatch(/^coppice_queue_oldest_ready_seconds\{queue="other".*\} [\d.]*[1-9]/m)

  expect(await json('retry', 'mail', 'a')).toEqual({ queue: 'mail', id: 'a', retried: 1 })
  expect(await coppice('cancel', 'mail', 'b')).toMatchObject({ code: 0, out: 'cancelled job b\n' })
  expect(await json('retry', 'mail', '--all')).toEqual({ queue: 'mail', retried: 1 })
  expect(await queue.counts()).toEqual({ ...counts, ready: 2, dead: 0 })
  for (const verb of ['show', 'retry', 'cancel']) expect((await coppice(verb, 'mail', 'b')).code).toBe(3)
})

test('a backup has the jobs, with the payloads that are in the value files', { timeout: 300_000 }, async () => {
  const [source, target] = [Host.dev(), Host.dev()]
  onTestFinished(() => Promise.all([source.remove(), target.remove()]).then(() => undefined))
  await source.start(ONE_SERVER)
  const db = await connect(source.url, { timeout: '2m' })
  const payloads = Array.from({ length: 24 }, (_, i) => String(i).padEnd(2 ** 20, '.'))
  for (const payload of payloads) await db.queue('large').enqueue(payload)
  await db.close()
  const file = `${source.dataDir}.backup`
  await source.succeed('backup', file)
  await target.start([...ONE_SERVER, '--restore', file])

  await using restored = await connect(target.url, { timeout: '2m' })
  const matches: boolean[] = []
  await restored
    .queue('large')
    .work(({ data }) => matches.push(data === payloads[matches.length]))
    .idle()
  expect(matches).toEqual(payloads.map(() => true))
})
