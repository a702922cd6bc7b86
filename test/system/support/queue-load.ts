// Jobs that each add to a balance, through killed primaries, killed and frozen workers, deployments, a full stop and a purge.
// Some are replaced, postponed or compute, and one kills its workers.
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import { until, within } from '../../kit/index.mjs'

const WORKER = fileURLToPath(new URL('./queue-worker.mjs', import.meta.url))
/** The exit code of a worker that has run the poison job. */
const POISONED = 99
const STEP_MS = 120_000
/** The size of all payloads together. Every second job has a large one. */
const PAYLOAD_BYTES = 24 * 2 ** 20

/** Goes through all faults `rounds` times. Each fault happens while its share of the jobs is being run. */
export async function expectExactBalance(jobs: number, rounds: number): Promise<void> {
  const cluster = await Cluster.start({ configServers: 1, replicas: 3 })
  const workers: ChildProcess[] = []
  onTestFinished(async () => {
    for (const worker of workers.splice(0)) worker.kill('SIGKILL')
    await cluster.stop()
  })
  const db = await cluster.connect({ timeout: STEP_MS })
  const queue = db.queue<{ amount: number; note: string }>('payments')
  const startWorker = (): ChildProcess => {
    const args = [WORKER, `coppice://${cluster.addresses.join(',')}`, String(Math.min(1_000, 400_000 / jobs))]
    const worker = spawn(process.execPath, args, { stdio: 'inherit' })
    return worker.on('exit', (code) => {
      if (code === POISONED && workers.includes(worker)) workers[workers.indexOf(worker)] = startWorker()
    })
  }
  workers.push(startWorker(), startWorker())

  const faults = [
    async function killPrimary() {
      const primary = await cluster.primary()
      await primary.kill()
      await db.kv.put('after', 'a failover')
      await primary.start()
    },
    async function killWorker() {
      workers.shift()!.kill('SIGKILL')
      workers.push(startWorker())
    },
    async function freezeWorker() {
      const [frozen] = workers
      const isFrozen = ({ name }: { name: string }): boolean => name.endsWith(String(frozen!.pid))
      const hasSession = async (): Promise<boolean> => {
        for await (const session of db.sessions()) if (isFrozen(session)) return true
        return false
      }
      await until('the session of a worker', hasSession, STEP_MS)
      frozen!.kill('SIGSTOP')
      await until('the end of its session', async () => !(await hasSession()), STEP_MS)
      frozen!.kill('SIGCONT')
    },
    async function deploy() {
      const leaving = workers.shift()!
      workers.push(startWorker())
      leaving.kill('SIGINT')
      await within('end of the worker', once(leaving, 'exit'), STEP_MS)
    },
    async function stopAll() {
      await Promise.all(cluster.processes.map((server) => server.kill()))
      await Promise.all(cluster.processes.map((server) => server.start()))
    },
    async function purge() {
      const args = ['--config', cluster.addresses.join(','), '--timeout', '2m', 'kv', 'purge-history', '--yes']
      await until('a purge', async () => (await runCommand(args)).code === 0, STEP_MS)
    },
  ]

  const share = jobs / (rounds * faults.length)
  const large = 'x'.repeat((2 * PAYLOAD_BYTES) / jobs)
  const enqueue = (amount: number, delay: string | number) =>
    queue.enqueue({ amount, note: amount % 2 === 0 ? large : '' }, { id: String(amount), delay })
  // These jobs fill the value files, and stay there through all faults.
  const parked = Array.from({ length: 20 }, (_, i) => ({ amount: 0, note: String(i).repeat(2 ** 20) }))
  for (const [i, data] of parked.entries()) await queue.enqueue(data, { id: `parked ${i}`, delay: '1d' })
  await db.queue('payments', { attempts: 4 }).enqueue({ isPoison: true }, { id: 'poison' })
  await Promise.all(
    Array.from({ length: 20 }, (_, i) => queue.enqueue({ amount: 0, note: '' }, { id: `neighbor ${i}` })),
  )
  await until('a dead poison job', async () => (await queue.get('poison'))?.state === 'dead', STEP_MS)
  for (let turn = 0; turn < rounds * faults.length; turn++) {
    await Promise.all(Array.from({ length: share }, (_, i) => enqueue(turn * share + i + 1, i % 10 === 0 ? 300 : 0)))
    await until('running jobs', async () => (await queue.counts()).running > 0, STEP_MS)
    // A job with the same id pays unless the one that it replaces has paid.
    for (let i = 1; i <= share; i += 7)
      await db.kv
        .txn()
        .if(`paid/${turn * share + i}`, { exists: false })
        .enqueue(queue, { amount: turn * share + i, note: '' }, { id: String(turn * share + i) })
        .commit()
    await faults[turn % faults.length]!()
  }

  const empty = { ready: 0, delayed: parked.length, running: 0, dead: 1 }
  await expect.poll(() => queue.counts(), { timeout: STEP_MS }).toEqual(empty)
  expect(await db.kv.get('balance')).toBe(String((jobs * (jobs + 1)) / 2))
  const paid = await db.kv.range({ prefix: 'paid/' }).toArray()
  expect([paid.length, paid.filter(({ value }) => value !== '1')]).toEqual([jobs + 20, []])
  for (const [i, { note }] of parked.entries()) expect((await queue.get(`parked ${i}`))?.data.note === note).toBe(true)
  expect(workers.map(({ exitCode, signalCode }) => exitCode ?? signalCode)).toEqual([null, null])
  const drained = workers.map((worker) => (worker.kill('SIGTERM'), once(worker, 'exit')))
  expect(await within('end of the workers', Promise.all(drained))).toEqual([
    [0, null],
    [0, null],
  ])
}
