// RangeStream, and lists that take several queries. Range over JSON and a list of the written keys are the references.
import { once } from 'node:events'
import { startEmbedded } from '@coppice/embedded'
import { afterAll, expect, test } from 'vitest'
import { b64, grpcClient, jsonClient } from '../../oracles/etcd/clients.mjs'

const SMALL = { key: b64('small/'), range_end: b64('small0') }
const LARGE = { key: b64('large/'), range_end: b64('large0') }
const KEYS = Array.from({ length: 9_000 }, (_, i) => b64(`small/${10_000 + i}`))

const cluster = await startEmbedded({ listen: true })
const { members, servers } = (await cluster.connect()).clerk.configuration!
const { address } = servers.find(({ id }) => id === members[1])!
const [grpc, json] = [grpcClient(address), jsonClient(address)] as any[] // oxlint-disable-line typescript/no-explicit-any
afterAll(async () => {
  grpc.close()
  json.close()
  await cluster.close()
})

await grpc.call('grant', { ID: -5, TTL: 3_600 })
for (let at = 0; at < KEYS.length; at += 500) {
  const success = KEYS.slice(at, at + 500).map((key, i) => ({
    request_put: { key, value: i % 9 ? key : '', lease: i % 50 ? 0 : -5 },
  }))
  await grpc.call('txn', { success })
}
for (let i = 10; i < 50; i++) await grpc.call('put', { key: b64(`large/${i}`), value: Buffer.alloc(700_000, i) })
const past = (await grpc.call('put', { key: b64('other') })).header.revision
await grpc.call('deleteRange', { key: KEYS[3] })
await grpc.call('put', { key: KEYS[8_500], value: b64('new') })

const open = (request: object) => grpc.open('rangeStream').end(request)

async function merged(stream: ReturnType<typeof open>) {
  const chunks = []
  for await (const { range_response } of stream) chunks.push(range_response)
  for (const chunk of chunks.slice(0, -1)) expect(Object.keys(chunk)).toEqual(['kvs'])
  const kvs = chunks.flatMap((chunk) => chunk.kvs ?? [])
  return { ...chunks.at(-1), ...(kvs.length > 0 && { kvs }) }
}

test.each<[string, object, number]>([
  ['one key', { key: KEYS[0] }, 1],
  ['a missing key', { key: KEYS[3] }, 0],
  ['many keys', SMALL, 8_999],
  ['a limit', { ...SMALL, limit: 4_096 }, 4_096],
  ['a limit that equals the count', { ...SMALL, limit: 8_999, keys_only: true }, 8_999],
  ['a limit just below the count', { ...SMALL, limit: 8_998, keys_only: true }, 8_998],
  ['a count', { ...SMALL, count_only: true, limit: 1 }, 0],
  ['an earlier revision', { ...SMALL, revision: past }, 9_000],
  ['large values', { ...LARGE, limit: 8 }, 8],
])('the merged chunks for %s equal the response of Range', async (_, request, keys) => {
  const whole = await grpc.call('range', request)
  expect(whole.kvs ?? []).toHaveLength(keys)
  expect(whole.more === true).toBe(keys > 0 && keys < whole.count)
  expect(await merged(open(request))).toEqual(whole)
  expect(await json.call('range', request)).toEqual(whole)
})

test('a long list has the written keys, values and leases, and its newest key is found', async () => {
  const { kvs } = await grpc.call('range', { ...SMALL, revision: past })
  expect(kvs.map(({ key, value, lease }: typeof grpc) => [key, value, lease].join())).toEqual(
    KEYS.map((key, i) => [key, (i % 500) % 9 ? key : '', i % 50 ? '' : -5].join()),
  )
  const newest = await grpc.call('range', { ...SMALL, limit: 1, sort_target: 'Mod', sort_order: 'Descend' })
  expect(newest).toMatchObject({ kvs: [{ key: KEYS[8_500], value: b64('new') }], more: true, count: '8999' })
})

test.each([
  [{ key: '' }, 'INVALID_ARGUMENT: etcdserver: key is not provided'],
  [{ revision: 1e9 }, 'OUT_OF_RANGE: etcdserver: mvcc: required revision is a future revision'],
  [{ sort_order: 'Descend' }, 'UNIMPLEMENTED: RangeStream does not support custom sort orders'],
  [{ min_mod_revision: 2 }, 'UNIMPLEMENTED: RangeStream does not support revision filters'],
])('a stream with %j fails as in etcd', async (request, error) => {
  await expect(merged(open({ ...SMALL, ...request }))).rejects.toThrow(error)
})

test('a stream shows no write that follows its start, and a compaction of its revision ends it', async () => {
  const whole = await grpc.call('range', LARGE)
  const [first, second] = [open(LARGE), open(LARGE)]
  await Promise.all([once(first, 'readable'), once(second, 'readable')])
  const { header } = await json.call('put', { key: b64('large/49') })
  expect(await merged(first)).toEqual(whole)
  await json.call('compact', { revision: header.revision })
  await expect(merged(second)).rejects.toThrow('required revision has been compacted')
})
