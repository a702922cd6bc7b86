// Every failure shows, without extra code.
import type { FailedJob } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import { NONE, setUp } from '../../support/queues.ts'

const refused = Object.assign(new Error('connect ECONNREFUSED 127.0.0.1:25'), { code: 'ECONNREFUSED' })
const cyclic = new Error('loop')
cyclic.cause = cyclic
const revoked = Proxy.revocable({}, {})
revoked.revoke()
const hostile = new Proxy(new Error('x'), {
  get: () => {
    throw new Error('trap')
  },
  getPrototypeOf: () => {
    throw new Error('trap')
  },
})

test.each<[string, () => unknown, RegExp]>([
  [
    'a cause',
    () => new TypeError('fetch failed', { cause: refused }),
    /^TypeError: fetch failed\ncaused by Error \[ECONNREFUSED\]: connect .*:25\n {4}at /,
  ],
  ['several errors', () => new AggregateError([refused, 'text']), /^AggregateError\ncaused by .*:25\ncaused by text\n/],
  [
    'a suppressed error',
    () => new SuppressedError(new Error('rollback'), new Error('first')),
    /caused by Error: first\ncaused by Error: rollback/,
  ],
  ['a long message', () => new Error('x'.repeat(1e6), { cause: refused }), /x…\ncaused by Error \[ECONNREFUSED\]/],
  ['a cycle', () => cyclic, /^Error: loop\n {4}at /],
  ['half a character', () => new Error('\ud83d'), /^Error: \ufffd/],
  ['undefined', () => undefined, /^undefined$/],
  ['null', () => null, /^null$/],
  ['an empty string', () => '', /empty string/],
  ['a symbol', () => Symbol('s'), /^Symbol\(s\)$/],
  ['an object without a prototype', () => Object.create(null), /without a message/],
  ['a plain object', () => ({ code: 429, message: 'slow down' }), /^\[429\]: slow down$/],
  ['a revoked proxy', () => revoked.proxy, /without a message/],
  ['getters that throw', () => hostile, /without a message/],
])('%s is stored and logged, and the worker goes on', async (_, make, text) => {
  const { db, run, warnings } = setUp()
  const queue = db.queue('mail', { attempts: 1 })
  queue.work(({ data }) => {
    if (data === 1) throw make()
  })
  for (const data of [1, 2]) await run(queue.enqueue(data, { id: String(data) }))
  await run(queue.idle())
  const { error } = (await run(queue.get('1')))!
  expect([error, await run(queue.counts())]).toEqual([expect.stringMatching(text), { ...NONE, dead: 1 }])
  expect(Buffer.byteLength(error!)).toBeLessThanOrEqual(1_024)
  expect(warnings).toEqual([
    expect.stringMatching(/^work "mail": job "1" has failed in attempt 1 of 1, and is dead: ./),
  ])
})

test('the texts in a warning are escaped', async () => {
  const { db, run, warnings } = setUp()
  const evil = 'a\n\r\u001b[2J\u202e\u2028'
  const queue = db.queue(evil, { backoff: '1h' })
  await run(queue.enqueue(1, { id: evil }))
  await run(queue.work(() => Promise.reject(new Error(evil))).idle())
  expect(warnings).toEqual([expect.stringMatching(/^[ -~]*runs again in 3600000 ms[ -~]*$/)])
})

test('onError replaces the warnings, unless it fails', async () => {
  const { db, run, warnings } = setUp()
  const queue = db.queue<string>('mail', { attempts: 2, backoff: 0 })
  const [error, calls] = [new Error('no'), [] as unknown[]]
  const onError = async (given: unknown, job: FailedJob<string>): Promise<void> => {
    calls.push([given, job])
    if (job.isDead) throw new Error('the reporter is down')
  }
  await run(queue.enqueue('data', { id: 'a' }))
  await run(queue.work(() => Promise.reject(error), { onError }).idle())
  expect(calls).toEqual([1, 2].map((attempt) => [error, { id: 'a', data: 'data', attempt, isDead: attempt === 2 }]))
  expect(warnings).toEqual([
    expect.stringMatching(/attempt 2 of 2/),
    expect.stringMatching(/onError has failed.*reporter is down/),
  ])
})

test('a worker that has lost a job says once that its event loop was blocked', async () => {
  const { world, db, clerk, run, sleep, warnings } = setUp()
  const queue = db.queue('reports', { backoff: 0 })
  queue.work(({ attempt }) => attempt > 1 || sleep(20_000), { ttl: '5s' })
  await run(queue.enqueue(1, { id: 'a' }))
  await world.pass(500)
  clerk.sleep()
  await world.pass(20_000)
  clerk.wake(() => undefined)
  await run(queue.idle())
  expect(warnings).toEqual([expect.stringMatching(/job "a" was lost in attempt 1 of 12: .*event loop was blocked/)])
})

test('the default ttl outlasts a computation of 25 s, whenever it begins', async () => {
  for (let beginMs = 500; beginMs < 13_000; beginMs += 950) {
    const { world, db, clerk, run, sleep, warnings } = setUp()
    const queue = db.queue('reports')
    queue.work(({ signal }) => sleep(beginMs + 30_000).then(() => signal))
    await run(queue.enqueue(1))
    await world.pass(beginMs)
    clerk.sleep()
    await world.pass(25_000)
    clerk.wake(() => undefined)
    await run(queue.idle())
    expect([await run(queue.counts()), warnings]).toEqual([NONE, []])
  }
})
