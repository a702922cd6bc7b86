// Stories about the oldest revision, compaction and progress, which random requests rarely reach. Each one runs against
// a new etcd and against every replica of a new cluster, and must come out the same.
import { startEmbedded } from '@coppice/embedded'
import { expect, onTestFinished, test, type TestContext } from 'vitest'
import { b64, grpcClient } from '../../oracles/etcd/clients.mjs'
import { isInstalled, startEtcd } from '../../kit/servers.mjs'

type Json = any // oxlint-disable-line typescript/no-explicit-any

const ALL = { key: b64('\0'), range_end: b64('\0') }
const key = b64('key')

/** `story` gets one client for each server, and returns what it has observed. */
async function compare({ skip }: TestContext, story: (clients: Json[]) => Promise<unknown>): Promise<unknown> {
  skip(!isInstalled('etcd'), 'etcd is not installed; Debian has it as etcd-server')
  const [etcd, cluster] = await Promise.all([startEtcd(), startEmbedded({ listen: true })])
  onTestFinished(async () => void (await Promise.all([etcd.close(), cluster.close()])))
  const { members, servers } = (await cluster.connect()).clerk.configuration!
  const addresses = members.map((id) => servers.find((each) => each.id === id)!.address)
  const run = (at: string[]) => {
    const clients = at.map((address) => grpcClient(address))
    return story(clients).finally(() => clients.forEach((client) => client.close()))
  }
  const expected = await run(addresses.map(() => etcd.addresses[0]!))
  expect(await run(addresses)).toEqual(expected)
  return expected
}

const revisionOf = ({ header }: Json) => Number(header.revision)

test('every replica reads and filters at every revision, from the empty store at revision 1 on', async (context) => {
  const seen = await compare(context, async (clients) => {
    const revisions = [1]
    for (const [i, name] of [...'bacdc'].entries())
      revisions.push(revisionOf(await clients[i % 3].call('put', { key: b64(name) })))
    const bounds = ['revision', 'min_mod_revision', 'max_mod_revision', 'min_create_revision', 'max_create_revision']
    const requests = bounds.flatMap((bound) => revisions.map((revision) => ({ ...ALL, [bound]: revision })))
    const describe = ({ error, header, kvs = [], count = 0 }: Json) =>
      error?.message ??
      `${kvs.map((kv: Json) => atob(kv.key)).join('')} ${count} ${revisions.indexOf(Number(header.revision))}`
    return (await Promise.all(clients.flatMap((client) => requests.map((each) => client.call('range', each))))).map(
      describe,
    )
  })
  expect((seen as string[]).slice(0, 3)).toEqual([' 0 5', 'b 1 5', 'ab 2 5'])
})

test('a watch from revision 1 gets the whole history under the current revision, and then its progress', async (context) => {
  const seen = await compare(context, async (clients) => {
    // The last change is of another key.
    await Promise.all(Array.from({ length: 100 }, () => clients[0].call('put', { key })))
    const current = revisionOf(await clients[0].call('put', { key: b64('other') }))
    const watch = async (client: Json) => {
      const { responses, stream } = client.watch({ create_request: { key, start_revision: 1 } })
      const events = () => responses.flatMap((each: Json) => each.events ?? [])
      await expect.poll(() => responses.at(-1)?.canceled ?? events().length).toBe(100)
      stream.write({ progress_request: {} })
      await expect.poll(() => responses.at(-1).watch_id).toBe('-1')
      return [
        events().map(({ kv }: Json) => kv.version),
        [...new Set(responses.map((each: Json) => revisionOf(each) - current))],
      ]
    }
    return Promise.all(clients.map(watch))
  })
  expect((seen as Json[])[0][1]).toEqual([0])
})

test('a watch from the compacted revision gets that event without its previous value', async (context) => {
  const seen = await compare(context, async ([client]) => {
    const revisions: number[] = []
    for (const value of 'abc') revisions.push(revisionOf(await client.call('put', { key, value: b64(value) })))
    await client.call('compact', { revision: revisions[1], physical: true })
    const watch = async (start_revision: number) => {
      const { responses } = client.watch({ create_request: { key, start_revision, prev_kv: true } })
      await expect.poll(() => responses.length).toBe(2)
      const { events = [], compact_revision } = responses[1]
      return compact_revision
        ? `compacted at ${revisions.indexOf(Number(compact_revision))}`
        : events.map(({ kv, prev_kv }: Json) => `${atob(prev_kv?.value ?? '')}>${atob(kv.value)}`).join()
    }
    return Promise.all(revisions.map(watch))
  })
  expect(seen).toEqual(['compacted at 1', '>b,b>c', 'b>c'])
})

test("Kubernetes' compactor finds the writes between its rounds compacted one round later", async (context) => {
  const seen = await compare(context, async ([client]) => {
    const marker = b64('compact_rev_key')
    const written: number[] = []
    const rounds: unknown[] = []
    for (let round = 0, previous = 0; round < 4; round++) {
      const response = await client.call('txn', {
        compare: [{ key: marker, target: 'Version', result: 'Equal', version: round }],
        success: [{ request_put: { key: marker, value: b64(String(previous)) } }],
        failure: [{ request_range: { key: marker } }],
      })
      if (previous > 0) await client.call('compact', { revision: previous })
      previous = revisionOf(response)
      const reads = await Promise.all(written.map((revision) => client.call('range', { key, revision })))
      rounds.push([response.succeeded, reads.map(({ error }) => error?.code ?? 0)])
      written.push(revisionOf(await client.call('put', { key })))
    }
    return rounds
  })
  expect((seen as unknown[]).at(-1)).toEqual([true, [11, 11, 0]])
})
