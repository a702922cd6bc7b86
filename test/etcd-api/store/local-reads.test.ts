// The gateway's reads at its own replica, against replica cores.
import { NEWEST_PROTOCOL, type ReplicaToClient } from '@coppice/protocol'
import { encodePut } from '@coppice/vkv/core'
import { encodeEtcdRequest, QUERY_ETCD_TXN } from '@coppice/vkv/etcd'
import { expect, test, vi } from 'vitest'
import { LocalReads } from '../../../packages/etcd-api/src/store/local-reads.ts'
import { plainRange, type RangeRequest } from '../../../packages/vkv/src/core/wire/etcd/model.ts'
import { packed } from '../../replica/support/clerk.ts'
import { StoreClient } from '../../replica/support/store-client.ts'

const KEY = Uint8Array.of(107)

function get(range: Partial<RangeRequest> = {}) {
  const success = [{ requestRange: { ...plainRange(KEY), ...range } }]
  return encodeEtcdRequest({ kind: QUERY_ETCD_TXN, txn: { compare: [], success, failure: [] } })
}

function start() {
  const store = new StoreClient()
  const { c } = store.setup
  store.submit([encodePut(KEY, Uint8Array.of(1))])
  c.run(500)
  const observed = { minEpoch: 0, minIndex: 0, saw: vi.fn() }
  const local = new LocalReads(
    {
      visit: (_, onAnswer: (m: ReplicaToClient) => void) => ({
        send(message) {
          const input = { kind: 'client', connection: 9, version: NEWEST_PROTOCOL, message } as const
          for (const effect of c.server('a').core!.step(c.now, input))
            if (effect.kind === 'reply') onAnswer(effect.message)
        },
        close: () => undefined,
      }),
    },
    { secure: true, token: '', group: 'main' },
    observed,
  )
  const read = (query = get()) => {
    const answer = local.read(packed([query]))
    return answer?.buffer.subarray(answer.start, answer.end)
  }
  return { store, c, observed, read }
}

test('a get is answered in one step of the replica, with the bytes of the general path', () => {
  const { store, observed, read } = start()
  for (const range of [{}, { keysOnly: true }, { limit: 1, sortOrder: 2 }, { key: Uint8Array.of(1) }])
    expect(read(get(range))).toEqual(store.read([get({ ...range, minModRevision: 1 })])[0])
  expect(observed.saw).toHaveBeenCalledTimes(4)
})

test.each<[string, (started: ReturnType<typeof start>) => unknown]>([
  ['its key has an uncommitted write', ({ store }) => store.send([encodePut(KEY, Uint8Array.of(2))], 'at once')],
  ["the replica's lease has expired", ({ c }) => (c.now += 5_000)],
  ['the clerk has seen a later entry', ({ observed }) => (observed.minIndex = 1_000)],
])('a get is left to the clerk if %s', (_, disturb) => {
  const started = start()
  disturb(started)
  expect(started.read()).toBeUndefined()
})
