// One Watch stream of the gateway, over the watches of a replica.
import { PassThrough } from 'node:stream'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WatchRequest } from '../../../packages/etcd-api/src/schema/kv.ts'
import { Store } from '../../../packages/etcd-api/src/store/store.ts'
import { WatchStream } from '../../../packages/etcd-api/src/watch/watch-stream.ts'
import { put, WatchedMachine } from '../../vkv/support/watched-machine.ts'

interface Result {
  readonly header: { readonly revision: string }
  readonly watch_id?: string
  readonly created?: true
  readonly canceled?: true
}

vi.mock('@coppice/runtime', async (original) => ({ ...(await original<object>()), monotonicMs: () => Date.now() }))

const create = (fields = {}) => ({ create_request: { key: btoa('a'), ...fields } })
const shown = ({ watch_id = '0', created, canceled }: Result): string =>
  `${watch_id}${created ? ' created' : ''}${canceled ? ' canceled' : ''}`

async function served(
  requests: Iterable<object> | AsyncIterable<object>,
  m = new WatchedMachine(),
  store = new Store(m as never),
) {
  const counts = { writes: 0, watchers: 0, steps: 0 }
  const results: Result[] = []
  const caller = new AbortController()
  const gateway = {
    header: (_: Store, revision: number) => ({ revision }),
    access: { isUndone: () => false, countWatchers: (change: number) => (counts.watchers += change) },
  }
  const call = { gateway, protocol: 'json', signal: caller.signal }
  const stream = new WatchStream(call as never, store, async (bytes) => {
    counts.writes++
    for (const line of Buffer.from(bytes).toString().trim().split('\n')) results.push(JSON.parse(line).result)
  })
  async function* decoded() {
    for await (const request of requests) yield WatchRequest.parseJson(request)
  }
  const running = stream.run(decoded())
  while (await m.step()) counts.steps++
  const leave = async () => {
    caller.abort(new Error('left'))
    await expect(running).rejects.toThrow('left')
  }
  return { m, counts, results, leave }
}

test('1,000 watches of one stream share their round trips and writes, and each counts until its caller leaves', async () => {
  const { m, counts, results, leave } = await served(Array.from({ length: 1_000 }, () => create()))
  expect(results.map(shown)).toEqual(Array.from({ length: 1_000 }, (_, i) => `${i} created`))
  expect(Math.max(counts.steps, counts.writes)).toBeLessThan(10)
  expect([counts.watchers, m.watches.watchers, m.watches.size]).toEqual([1_000, 0, 1])
  await leave()
  expect([counts.watchers, m.watches.size]).toEqual([0, 0])
})

test('requests that arrive together take effect in their order', async () => {
  const [seven, cancel] = [create({ watch_id: 7 }), { cancel_request: { watch_id: 7 } }]
  const { results } = await served([create(), seven, seven, cancel, seven, { progress_request: {} }, create()])
  expect(results.map(shown).join(', ')).toBe(
    '0 created, 7 created, -1 created canceled, 7 canceled, 7 created, -1, 1 created',
  )
})

test('a watch from a future revision waits in a feed that the replica serves, and begins at that revision', async () => {
  const { m, results } = await served([create({ start_revision: 5 }), create()])
  // A feed that began in the future would get no answer, and its clerk would take one replica after another for dead.
  expect(m.watches.size).toBe(1)
  while (m.txn(put('a')) < 7) await m.settle()
  const events = results.filter((each) => shown(each) === '0')
  expect(events.map(({ header }) => header.revision)).toEqual(['5', '6'])
})

test('streams that resume the same range share one read and one pass over the events', async () => {
  const m = new WatchedMachine()
  const store = new Store(m as never)
  const request = create({ start_revision: m.txn(put('a'), put('b')) })
  const streams = await Promise.all(Array.from({ length: 50 }, () => served([request], m, store)))
  for (const { results } of streams) expect(results.map(shown)).toEqual(['0 created', '0'])
  expect(m.counts).toMatchObject({ queries: 1, changes: 1 })
})

test.each([
  [999, 1],
  [1_000, 50],
])('50 streams that resume a second watch after %i ms make %i reads', async (ms, reads) => {
  vi.setSystemTime(0)
  onTestFinished(() => void vi.useRealTimers())
  const m = new WatchedMachine()
  const store = new Store(m as never)
  const start_revision = m.txn(put('a'), put('b'))
  const inputs = Array.from({ length: 50 }, () => new PassThrough({ objectMode: true }))
  for (const input of inputs) input.write(create({ start_revision }))
  const streams = await Promise.all(inputs.map((input) => served(input, m, store)))
  vi.setSystemTime(ms)
  m.counts.queries = 0
  for (const input of inputs) input.write(create({ key: btoa('b'), start_revision }))
  while (await m.step());
  for (const { results } of streams) expect(results.map(shown)).toEqual(['0 created', '0', '1 created', '1'])
  expect(m.counts.queries).toBe(reads)
})
