// etcd's gRPC API, in the cases that the differential test does not cover: other clients, streams, failovers,
// large responses, malformed requests and imports.
import { once } from 'node:events'
import { connect } from 'node:http2'
import { startEmbedded, type EmbeddedOptions } from '@coppice/embedded'
import { importFromEtcd } from '@coppice/etcd-api'
import { Etcd3 } from 'etcd3'
import { expect, onTestFinished, test } from 'vitest'
import { b64, grpcClient, jsonClient } from '../../oracles/etcd/clients.mjs'
import { ETCDCTL_CHECKS, etcdctlAt } from '../../oracles/etcd/etcdctl.mjs'
import { isInstalled, startEtcd } from '../../kit/servers.mjs'
import { until } from '../../kit/index.mjs'

const ALL = { key: b64('\0'), range_end: b64('\0') }
const NO_ETCD = 'etcd is not installed; Debian has it as etcd-server and etcd-client'

/** `addresses` and `clients` begin with those of the primary. */
async function started(options: EmbeddedOptions = {}) {
  const cluster = await startEmbedded({ listen: true, ...options })
  onTestFinished(() => cluster.close())
  const { members, servers } = (await cluster.connect()).clerk.configuration!
  const addresses = members.map((id) => servers.find((each) => each.id === id)!.address)
  return { cluster, primary: members[0]!, addresses, clients: addresses.map(clientOf) }
}

function clientOf(address: string) {
  const client = grpcClient(address)
  onTestFinished(() => client.close())
  return client as any // oxlint-disable-line typescript/no-explicit-any
}

test('etcdctl passes its checks', { timeout: 300_000 }, async ({ skip }) => {
  skip(!isInstalled('etcdctl'), NO_ETCD)
  const { addresses } = await started()
  for (const check of Object.values(ETCDCTL_CHECKS)) await check(etcdctlAt(addresses))
})

test('a progress notification is ordered with its events, during writes and a failover', async () => {
  const { cluster, primary, clients } = await started({ spares: 1 })
  const { responses, stream } = clients[1].watch({ create_request: { ...ALL, start_revision: 1 } })
  const written: string[] = []
  const write = async (key: string) => {
    for (let i = 0; i < 60; i++) {
      written.push((await clients[2].call('put', { key: b64(key) })).header.revision)
      stream.write({ progress_request: {} })
      if (key === 'a' && i === 20) await cluster.crash(primary)
    }
  }
  await Promise.all(['a', 'b', 'c'].map(write))
  const isProgress = ({ watch_id }: { watch_id?: string }) => watch_id === '-1'
  await expect.poll(() => responses.filter(isProgress).length).toBe(written.length)
  const revisions = written.map(Number).sort((a, b) => a - b)
  const seen: number[] = []
  for (const response of responses) {
    for (const { kv } of response.events ?? []) seen.push(Number(kv.mod_revision))
    if (isProgress(response)) expect(seen).toEqual(revisions.filter((each) => each <= response.header.revision))
  }
  expect(seen).toEqual(revisions)
})

test('a watch that is not read delays nobody and loses nothing', async () => {
  const { addresses, clients } = await started()
  const slow = clientOf(addresses[0]!).watch({ create_request: ALL })
  const fast = clients[0].watch({ create_request: ALL })
  await expect.poll(() => slow.responses.length + fast.responses.length).toBe(2)
  slow.stream.pause()
  const value = Buffer.alloc(100_000)
  for (let i = 0; i < 100; i++) await clients[1].call('put', { key: b64('k'), value })
  const versions = ({ responses }: typeof fast) =>
    responses.flatMap(({ events = [] }) => events).map(({ kv }: typeof fast) => kv.version)
  await expect.poll(() => versions(fast).length).toBe(100)
  slow.stream.resume()
  await expect.poll(() => versions(slow)).toEqual(versions(fast))
})

test('the watches of one stream have their own ids, and end separately', async () => {
  const { clients } = await started()
  const { responses, stream } = clients[0].watch({ create_request: { key: b64('a') } })
  for (const watch_id of [1, 1, 0]) stream.write({ create_request: { key: b64('a'), watch_id } })
  stream.write({ cancel_request: { watch_id: 1 } })
  await expect.poll(() => responses.length).toBe(5)
  await clients[1].call('put', { key: b64('a') })
  await expect.poll(() => responses.length).toBe(7)
  const shown = responses.map(
    (each: typeof stream) => `${each.watch_id ?? 0} ${each.cancel_reason ?? Object.keys(each).at(-1)}`,
  )
  expect(shown.slice(0, 5)).toEqual([
    '0 created',
    '1 created',
    '-1 mvcc: duplicate watch ID provided on the WatchStream',
    '2 created',
    '1 canceled',
  ])
  expect(shown.slice(5).sort()).toEqual(['0 events', '2 events'])
})

test('a response larger than one reply is complete and of one revision', { timeout: 180_000 }, async () => {
  const { clients } = await started()
  const [client] = clients
  const keys = Array.from({ length: 26 }, (_, i) => b64(`k${String(i).padStart(2, '0')}`))
  for (const [i, key] of keys.entries()) await client.call('put', { key, value: Buffer.alloc(1024 * 1024, 100 - i) })
  const watch = client.watch({ create_request: { ...ALL, prev_kv: true, fragment: true } })
  await expect.poll(() => watch.responses.length).toBe(1)
  const keysOf = (kvs: { key: string }[]) => kvs.map(({ key }) => key)
  const limited = await client.call('range', { ...ALL, limit: 9 })
  expect([keysOf(limited.kvs), limited.more, limited.count]).toEqual([keys.slice(0, 9), true, '26'])
  const sorted = await client.call('range', { ...ALL, limit: 5, sort_target: 'Value', sort_order: 'Ascend' })
  expect(keysOf(sorted.kvs)).toEqual(keys.toReversed().slice(0, 5))
  const tooLarge = await client.call('txn', { success: [{ request_put: { key: b64('k') } }, { request_range: ALL }] })
  expect(tooLarge.error).toMatchObject({ code: 8, message: expect.stringContaining('nothing was written') })
  expect(keysOf((await client.call('deleteRange', { ...ALL, prev_kv: true })).prev_kvs)).toEqual(keys)
  await expect.poll(() => watch.responses.length).toBe(27)
  expect(watch.responses.slice(1).map(({ fragment = false }) => fragment)).toEqual(keys.map((_, i) => i < 25))
})

test('the elections of etcd3 have one leader at a time through a failover', { timeout: 180_000 }, async () => {
  const { cluster, primary, addresses } = await started({ spares: 1 })
  let holders = 0
  let turns = 0
  const hold = async (etcd: Etcd3) => {
    expect(++holders).toBe(1)
    await etcd.put('turn').value(++turns)
    if (turns === 4) await cluster.crash(primary)
    holders--
  }
  const compete = async (address: string) => {
    const etcd = new Etcd3({ hosts: address, grpcOptions: { 'grpc.enable_http_proxy': 0 } })
    onTestFinished(() => etcd.close())
    for (let i = 0; i < 3; i++) {
      const campaign = etcd.election('office', 600).campaign(address)
      await campaign.wait()
      await hold(etcd)
      await campaign.resign()
    }
  }
  await Promise.all([1, 2, 1, 2].map((i) => compete(addresses[i]!)))
  expect(turns).toBe(12)
})

test(
  'the lock and election services and the recipe of a client exclude each other through two failovers',
  { timeout: 180_000 },
  async () => {
    const { cluster, clients } = await started()
    const [name, counter] = [b64('queue'), b64('counter')]
    let holders = 0
    let turns = 0
    const failOver = async () => {
      await until('three members', async () => (await cluster.status()).members.length === 3)
      const { primary } = await cluster.status()
      await cluster.crash(primary)
      await until('another primary', async () => (await cluster.status()).primary !== primary)
      await cluster.restart(primary)
    }
    const compete = async (way: 'lock' | 'campaign' | 'recipe', at: number) => {
      // As etcd's clients do, this repeats a call at the next replica if its own is unavailable.
      const call = async (method: string, request: object) => {
        const response = await until(method, async () => {
          const answer = await clients[at % clients.length].call(method, request)
          if (![1, 13, 14].includes(answer.error?.code)) return answer
          at++
        })
        expect(response.error).toBeUndefined()
        return response
      }
      const { ID: lease } = await call('grant', { TTL: 600 })
      const key = b64(`queue/${BigInt(lease).toString(16)}`)
      const oldest = { key: b64('queue/'), range_end: b64('queue0'), sort_target: 2, sort_order: 1, limit: 1 }
      for (let i = 0; i < 2; i++) {
        const { leader } = await (way === 'recipe' ? call('put', { key, lease }) : call(way, { name, lease }))
        if (way === 'recipe') await until('the turn', async () => (await call('range', oldest)).kvs[0].key === key)
        expect(++holders).toBe(1)
        const { kvs = [{ value: '' }] } = await call('range', { key: counter })
        if ([3, 7].includes(++turns)) await failOver()
        await call('put', { key: counter, value: b64(`${atob(kvs[0].value)}x`) })
        holders--
        await (way === 'campaign'
          ? call('resign', { leader })
          : call(way === 'lock' ? 'unlock' : 'deleteRange', { key }))
      }
      return () => call('range', { key: counter })
    }
    const ways = ['lock', 'campaign', 'recipe'] as const
    const [readCounter] = await Promise.all(ways.flatMap((way, i) => [compete(way, 0), compete(way, 1 + (i % 2))]))
    expect((await readCounter!()).kvs[0].value).toBe(b64('x'.repeat(12)))
  },
)

test('malformed calls fail separately, and the connection stays usable', async () => {
  const { addresses } = await started()
  const session = connect(`http://${addresses[0]}`)
  onTestFinished(() => session.destroy())
  const call = async (path: string, ...bytes: number[]) => {
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' })
    const status: Record<string, string> = {}
    for (const event of ['response', 'trailers']) stream.on(event, (headers) => Object.assign(status, headers))
    await once(stream.end(Uint8Array.from(bytes)).resume(), 'close')
    return `${status['grpc-status']} ${status['grpc-message'] ?? ''}`
  }
  const range = '/etcdserverpb.KV/Range'
  expect(await call(range)).toBe('13 the stream ended without a complete request')
  expect(await call(range, 0, 0, 0, 0, 9, 1)).toMatch(/^13 /)
  expect(await call(range, 0, 255, 255, 255, 255)).toMatch(/^8 grpc: received message larger than max/)
  expect(await call(range, 1, 0, 0, 0, 0)).toMatch(/^12 compressed/)
  expect(await call(range, 0, 0, 0, 0, 2, 10, 9)).toMatch(/^3 the request is not a valid protobuf message/)
  expect(await call('/etcdserverpb.Watch/Watch', 0, 0, 0, 0, 2, 10, 9)).toMatch(/^3 /)
  expect(await call('/etcdserverpb.Cluster/MemberAdd', 0, 0, 0, 0, 0)).toMatch(/^12 .*coppice replica add/)
  expect(await call(range, 0, 0, 0, 0, 3, 10, 1, 97)).toBe('0 ')
  expect(await call('/grpc.health.v1.Health/Check', 0, 0, 0, 0, 0)).toBe('0 ')
  expect(await (await fetch(`http://${addresses[0]}/health`)).json()).toMatchObject({ health: 'true' })
})

test(
  'an import copies keys and leases, and continues above the revision of its source',
  { timeout: 180_000 },
  async ({ skip }) => {
    skip(!isInstalled('etcd'), NO_ETCD)
    const server = await startEtcd()
    onTestFinished(server.close)
    const source = clientOf(server.addresses[0]!)
    const { ID } = await source.call('grant', { TTL: 600 })
    for (let round = 0; round < 4; round++) {
      const put = (i: number) => ({
        key: b64(`k\xff${i * round}`),
        value: b64(`v${round}`),
        lease: i % 7 === 0 ? ID : 0,
      })
      await source.call('txn', {
        success: Array.from({ length: round === 0 ? 1 : 100 }, (_, i) => ({ request_put: put(i) })),
      })
    }
    const { cluster, clients } = await started()
    const [copy] = clients
    const { clerk } = await cluster.connect()
    const from = { endpoints: server.addresses }
    const long = { key: b64('z'.repeat(1_100)) }
    await source.call('put', long)
    await expect(importFromEtcd(clerk, from)).rejects.toMatchObject({ code: 'TOO_LARGE', outcome: 'not-applied' })
    await source.call('deleteRange', long)
    const { header, kvs } = await source.call('range', ALL)
    expect(await importFromEtcd(clerk, from)).toMatchObject({ keys: kvs.length, leases: 1, laterRevisions: 0 })
    expect((await copy.call('range', ALL)).kvs).toEqual(kvs)
    const notEmpty = { code: 'INVALID_ARGUMENT', message: expect.stringContaining('already has keys') }
    await expect(importFromEtcd(clerk, from)).rejects.toMatchObject(notEmpty)

    const resumed = copy.watch({ create_request: { ...ALL, start_revision: Number(header.revision) + 1 } })
    await expect
      .poll(() => resumed.responses[1])
      .toMatchObject({ canceled: true, compact_revision: expect.any(String) })
    const fresh = copy.watch({ create_request: { ...ALL, prev_kv: true } })
    await expect.poll(() => fresh.responses.length).toBe(1)
    const { revision } = (await copy.call('revoke', { ID })).header
    expect(Number(revision)).toBeGreaterThan(Number(header.revision))
    const leased = kvs.filter(({ lease }: { lease: string }) => lease === ID)
    const events = leased.map((kv: { key: string }) => ({
      type: 'Delete',
      kv: { key: kv.key, mod_revision: revision },
      prev_kv: kv,
    }))
    await expect.poll(() => fresh.responses[1]?.events).toEqual(events)
  },
)

test('an idle watcher that asked for it hears of the revision that other keys have reached', async () => {
  const { clients } = await started()
  const { responses } = clients[0].watch({ create_request: { key: b64('quiet'), progress_notify: true } })
  await expect.poll(() => responses.length).toBe(1)
  const { revision } = (await clients[1].call('put', { key: b64('other') })).header
  await until('a notification', () => responses.at(-1).header.revision === revision)
  expect(Object.keys(responses.at(-1))).toEqual(['header'])
})

test('a revision that is streamed in parts is one response over both protocols, before the next revision', async () => {
  const { addresses, clients } = await started()
  const json = jsonClient(addresses[0])
  onTestFinished(json.close)
  const watches = [clients[0], json].map((client) => client.watch({ create_request: ALL }))
  await expect.poll(() => watches.map(({ responses }) => responses.length)).toEqual([1, 1])
  const keys = Array.from({ length: 100 }, (_, i) => b64(`k${i}`))
  await clients[1].call('txn', { success: keys.map((key) => ({ request_put: { key, value: Buffer.alloc(10_000) } })) })
  await clients[1].call('put', { key: keys[0] })
  const keysOf = ({ events }: { events: { kv: { key: string } }[] }) => events.map(({ kv }) => kv.key)
  for (const { responses } of watches)
    await expect.poll(() => responses.slice(1).map(keysOf)).toEqual([keys, [keys[0]]])
})
