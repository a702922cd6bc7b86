// Two instances of an HTTP service that take SIGTERMs in turn, under load.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { Agent, get } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Db } from '@coppice/vkv'
import { expect, onTestFinished } from 'vitest'

const CALLERS = 4

/** The locked work of one request, as the text of a function. It counts the holders that were cut off. */
export const ORDER = `async (lock) => {
  if (lock.taken !== 'free') await lock.kv.increment('orders/inherited')
  await lock.kv.increment('orders/begun')
  await new Promise((resolve) => setTimeout(resolve, 5))
  await lock.kv.increment('orders/placed')
}`

/** Starts an instance, with callers that keep their connections busy until it has exited. */
async function instanceOf(program: string, cwd: string) {
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], { cwd })
  onTestFinished(() => void child.kill('SIGKILL'))
  let [out, err, isOver] = ['', '', false]
  child.stdout.on('data', (data) => (out += data))
  child.stderr.on('data', (data) => (err += data))
  const closed = once(child, 'close').finally(() => (isOver = true))
  await expect.poll(() => out + err, { timeout: 60_000 }).toMatch(/^port \d+\n/)
  const [port, agent] = [Number(/\d+/.exec(out)), new Agent({ keepAlive: true })]
  const statuses: number[] = []
  const request = () =>
    new Promise<void>((resolve) => {
      get({ host: '127.0.0.1', port, agent }, (response) => {
        statuses.push(response.statusCode!)
        response.resume().on('close', resolve)
        // The service has not accepted this request, or else the counts below differ.
      }).on('error', () => resolve(sleep(20)))
    })
  const callers = Array.from({ length: CALLERS }, async () => {
    while (!isOver) await request()
  })
  /** Returns the number of requests that the instance has served. */
  return async function terminate(): Promise<number> {
    const before = statuses.length
    await expect.poll(() => statuses.length, { timeout: 60_000 }).toBeGreaterThan(before + CALLERS)
    child.kill('SIGTERM')
    const [[code]] = await Promise.all([closed, ...callers])
    expect([code, err]).toEqual([0, ''])
    expect(statuses).toEqual(out.match(/^accepted$/gm)!.map(() => 200))
    return statuses.length
  }
}

/** `program` prints `port N` when it listens, and `accepted` for each request, for which it runs ORDER under a lock. */
export async function takeSigterms(program: string, cwd: string, db: Db, count: number): Promise<void> {
  const running = await Promise.all([instanceOf(program, cwd), instanceOf(program, cwd)])
  let served = 0
  for (let done = 0; done < count; done++) {
    served += await running.shift()!()
    if (done + running.length + 1 < count) running.push(await instanceOf(program, cwd))
  }
  const counts = await db.kv.getMany(['orders/begun', 'orders/placed', 'orders/inherited'])
  expect(counts).toEqual([String(served), String(served), undefined])
}
