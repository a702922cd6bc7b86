// Queues on real servers: their promise through faults, and coppice queue with the metrics.
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.mjs'
import { runCommand } from '../../kit/command.mjs'
import { expectExactBalance } from '../support/queue-load.js'

test(
  'jobs each add to a balance exactly once, through kills, a freeze, a full stop and a purge',
  { timeout: 300_000 },
  () => expectExactBalance(300, 1),
)

test('an operator sees the dead jobs, and retries and cancels them', async () => {
  const cluster = await Cluster.start({ configServers: 1, replicas: 1 })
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
  expect(metrics).toMatch(/^coppice_queue_jobs\{.*queue="mail",state="dead"\} 3$/m)
  expect(metrics).toMatch(/^coppice_queue_oldest_ready_seconds\{.*queue="other"\} [\d.]*[1-9]/m)

  expect(await json('retry', 'mail', 'a')).toEqual({ queue: 'mail', id: 'a', retried: 1 })
  expect(await coppice('cancel', 'mail', 'b')).toMatchObject({ code: 0, out: 'cancelled job b\n' })
  expect(await json('retry', 'mail', '--all')).toEqual({ queue: 'mail', retried: 1 })
  expect(await queue.counts()).toEqual({ ...counts, ready: 2, dead: 0 })
  for (const verb of ['show', 'retry', 'cancel']) expect((await coppice(verb, 'mail', 'b')).code).toBe(3)
})
