// The batches in which an etcd gateway submits keep-alives and sends clients away, with a clock that the test controls.
import { Socket } from 'node:net'
import { Reader, Renewer, Writer } from '@coppice/protocol'
import { EtcdStatus } from '@coppice/vkv/etcd'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { GrpcServer } from '../../../packages/etcd-api/src/grpc/server.ts'
import { CallersAccess } from '../../../packages/replica/src/shell/host/callers-access.ts'
import { leaseMethods } from '../../../packages/etcd-api/src/services/lease.ts'
import type { StreamingMethod } from '../../../packages/etcd-api/src/services/method.ts'
import { hasBacklog } from '../../../packages/runtime/src/process/time/backlog.ts'
import { KeepAlives } from '../../../packages/etcd-api/src/store/keep-alives.ts'

vi.mock('../../../packages/runtime/src/process/time/timers.ts', async (original) => ({
  ...(await original<object>()),
  monotonicMs: () => Date.now(),
  setTimeout: (run: () => void, ms: number) => setTimeout(run, ms),
  clearTimeout: (timer: NodeJS.Timeout) => clearTimeout(timer),
}))

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/** Renews each lease twice, evenly spread over the period. Returns the batches and the longest wait of the second round. */
async function renew({ leases = 300, streams = 300, ttlMs = 10_000, periodMs = 3_300 }) {
  const keepAlives = new KeepAlives()
  const renewers = Array.from({ length: streams }, () => new Renewer<bigint>())
  const w = new Writer()
  w.u53(ttlMs)
  const store = { write: async () => ({ status: EtcdStatus.OK, revision: 1, body: new Reader(w.buffer, 0, 8) }) }
  const renewals: Promise<[number, number]>[] = []
  for (let i = 0; i < 2 * leases; i++) {
    const at = Date.now()
    renewals.push(keepAlives.renew(store, renewers[i % streams]!, BigInt(i % leases)).then(() => [at, Date.now()]))
    await vi.advanceTimersByTimeAsync(periodMs / leases)
  }
  await vi.runAllTimersAsync()
  const times = (await Promise.all(renewals)).slice(leases)
  return { batches: new Set(times.map(([, to]) => to)).size, waitMs: Math.max(...times.map(([from, to]) => to - from)) }
}

test('the keep-alives of many streams take about four batches a second', async () => {
  const { batches, waitMs } = await renew({})
  expect(batches).toBeLessThanOrEqual(15)
  expect(waitMs).toBeLessThanOrEqual(250)
})

test('a keep-alive of a short lease waits for less than 3 % of its TTL', async () => {
  const { batches, waitMs } = await renew({ ttlMs: 2_000, periodMs: 600 })
  expect(batches).toBeLessThan(20)
  expect(waitMs).toBeLessThanOrEqual(50)
})

test.each([
  ['its lease is about to expire', { ttlMs: 3_400 }],
  ['keep-alives are rare', { leases: 12, streams: 12 }],
  ['its caller renews one lease after another', { leases: 600, streams: 1, periodMs: 1_200 }],
])('a keep-alive does not wait if %s', async (_, load) => {
  expect((await renew(load)).waitMs).toBe(0)
})

test('the first keep-alives of new streams join a batch that has begun', async () => {
  const keepAlives = new KeepAlives()
  const write = vi.fn(() => new Promise<never>(() => undefined))
  const known = new Renewer<bigint>()
  known.remember(0n, Date.now() - 3_300, 10_000)
  keepAlives.flush()
  void keepAlives.renew({ write }, known, 0n)
  for (let id = 1n; id < 10n; id++) void keepAlives.renew({ write }, new Renewer(), id)
  await vi.advanceTimersByTimeAsync(19)
  expect(write).not.toHaveBeenCalled()
  await vi.advanceTimersByTimeAsync(1)
  expect(write).toHaveBeenCalledTimes(10)
})

test('a caller that renews the leases of many streams in turn keeps a third of their TTL in reserve', async () => {
  const keepAlives = new KeepAlives()
  const w = new Writer()
  w.u53(10_000)
  const store = { write: async () => ({ status: EtcdStatus.OK, revision: 1, body: new Reader(w.buffer, 0, 8) }) }
  const leases = Array.from({ length: 500 }, () => ({ renewer: new Renewer<bigint>(), at: Infinity }))
  let longestMs = 0
  const renewInTurn = async (): Promise<void> => {
    for (const [id, lease] of [...leases.entries(), ...leases.entries()]) {
      await keepAlives.renew(store, lease.renewer, BigInt(id))
      longestMs = Math.max(longestMs, Date.now() - lease.at)
      lease.at = Date.now()
      await new Promise((resolve) => setTimeout(resolve, 2))
    }
  }
  await Promise.all([renewInTurn(), vi.runAllTimersAsync()])
  expect(longestMs).toBeLessThan(6_700)
})

test('a late keep-alive is a backlog, and its repetitions share one renewal', async () => {
  const write = vi.fn<() => Promise<object>>(async () => {
    await new Promise((resolve) => setTimeout(resolve, 2_000))
    return { status: EtcdStatus.OK, revision: 1, body: { u53: () => 10_000 } }
  })
  const call = {
    connection: {},
    atEnd: () => undefined,
    gateway: { keepAlives: new KeepAlives(), header: () => ({}) },
    withStore: (work: (store: object) => unknown) => work({ enabled: true, write }),
  }
  const requests = [1n, 1n, 2n, 1n, 1n].map((id) => ({ id }))
  const responses: unknown[] = []
  const send = async (response: unknown) => void responses.push(response)
  const { stream } = leaseMethods.find(({ name }) => name.endsWith('/LeaseKeepAlive')) as StreamingMethod
  await Promise.all([stream(call as never, requests as never, send, send), vi.runAllTimersAsync()])
  expect(responses).toMatchObject(requests)
  expect([write.mock.calls.length, hasBacklog()]).toEqual([3, true])
})

test.each([
  ['close', 0],
  ['stay connected', 3_000],
])('a replica sends all gRPC clients away at once, and if they %s, it stops after %i ms', async (how, expectedMs) => {
  const server = new GrpcServer({ access: { authMode: () => 'open' } } as never)
  const access = new CallersAccess()
  access.within({} as never, {} as never).beforeStop(() => server.drain())
  const began = Date.now()
  const drainedAfterMs: number[] = []
  for (let i = 0; i < 2_000; i++) {
    const socket = new Socket()
    const drain = () => (drainedAfterMs.push(Date.now() - began), how === 'close' && socket.emit('close'))
    server.accept({ socket, start: () => undefined, drain } as never)
  }
  const [ended] = await Promise.all([access.drain().then(() => Date.now()), vi.runAllTimersAsync()])
  expect([drainedAfterMs, ended - began]).toEqual([Array(2_000).fill(0), expectedMs])
})
