// The parts of the etcd gateway that work without a cluster.
import { CoppiceError } from '@coppice/protocol'
import type { GroupAccess } from '@coppice/replica/server'
import { expect, onTestFinished, test, vi } from 'vitest'
import { toEtcdError } from '../../packages/etcd-api/src/errors.ts'
import { encodeFrame, FrameReader } from '../../packages/etcd-api/src/grpc/frames.ts'
import { parseBody } from '../../packages/etcd-api/src/json/body.ts'
import { JSON_PATHS } from '../../packages/etcd-api/src/paths.ts'
import { PutRequest, TxnRequest } from '../../packages/etcd-api/src/schema/kv.ts'
import { METHODS } from '../../packages/etcd-api/src/services/index.ts'
import { commonPrefix } from '../../packages/vkv/src/core/wire/etcd/model.ts'
import { LeaderMonitor } from '../../packages/etcd-api/src/store/leader-monitor.ts'
import { spanContains, spanOf } from '../../packages/vkv/src/etcd.ts'
import { pause } from '../kit/index.mjs'
import fc from '../kit/seeded-fast-check.ts'

const key = fc
  .array(fc.constantFrom(0, 1, 2, 254, 255), { minLength: 1, maxLength: 4 })
  .map((of) => Uint8Array.from(of))

test('the common prefix of a range begins every key in it', async () => {
  await fc.assert(
    fc.property(key, key, key, (start, rangeEnd, other) => {
      const range = { key: start, rangeEnd }
      if (!spanContains(spanOf(range), other)) return
      const prefix = commonPrefix(spanOf(range))
      expect([...other.subarray(0, prefix.length)]).toEqual([...prefix])
    }),
    { numRuns: 5_000 },
  )
})

test('the common prefix of a prefix range is that prefix', () => {
  const range = { key: Buffer.from('service/'), rangeEnd: Buffer.from('service0') }
  expect(Buffer.from(commonPrefix(spanOf(range))).toString()).toBe('service/')
})

test('the list of JSON paths matches the methods', () => {
  expect(JSON_PATHS.toSorted()).toEqual(METHODS.flatMap(({ paths }) => paths).toSorted())
})

test('long integers in a JSON body keep every digit, and strings stay as they are', () => {
  const body = '\uFEFF{"ID": 9223372036854775807, "a": "x\\": 12345678901234567}"}\r\n{"b": [1.5, -9007199254740993]}'
  expect(parseBody(Buffer.from(body))).toEqual([
    { ID: '9223372036854775807', a: 'x": 12345678901234567}' },
    { b: [1.5, '-9007199254740993'] },
  ])
})

test('gRPC messages are decoded as they were encoded, wherever they are cut', async () => {
  const put = fc.record({ key: fc.uint8Array(), lease: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }) })
  await fc.assert(
    fc.property(fc.array(put), fc.integer({ min: 1, max: 40 }), (puts, size) => {
      const bytes = Buffer.concat(puts.map((each) => encodeFrame(PutRequest, each)))
      const reader = new FrameReader(1_000)
      const messages: Uint8Array[] = []
      for (let at = 0; at < bytes.length; at += size)
        messages.push(...reader.push(bytes.subarray(at, at + size)).map((each) => reader.open(each)))
      const decoded = messages.map((each) => PutRequest.decode(each))
      expect(decoded.map(({ key, lease }) => [[...key], lease])).toEqual(
        puts.map(({ key, lease }) => [[...key], lease]),
      )
      expect(reader.hasPartialFrame).toBe(false)
    }),
  )
})

test('the error of a binary request names the field', () => {
  const request = Buffer.from([0x12, 4, 0x0a, 2, 0x28, 9])
  expect(() => TxnRequest.decode(request)).toThrow('success.request_range.sort_order: must be one of NONE, ASCEND')
})

test('arbitrary bytes are decoded, or are an invalid argument', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ max: 40, maxLength: 30 }), (bytes) => {
      try {
        expect(TxnRequest.decode(Buffer.from(bytes))).toHaveProperty('compare')
      } catch (error) {
        expect(error).toMatchObject({ code: 3 })
      }
    }),
    { numRuns: 5_000 },
  )
})

test('a replica that has lost most links ends the streams that require a leader sooner than one that has not', async () => {
  const lost = (isCutOff: boolean) => {
    const access: Partial<GroupAccess> = {
      isCutOff: () => isCutOff,
      isMemberInContact: () => false,
      whyNotReady: () => new Promise(() => undefined),
      atEnd: onTestFinished,
    }
    const monitor = new LeaderMonitor(access as GroupAccess)
    return monitor.untilLost(new AbortController().signal).catch(({ message }: Error) => ({ isCutOff, message }))
  }
  const connected = lost(false)
  // Of two equal waits, the one that began first ends first.
  await pause(10)
  expect(await Promise.race([connected, lost(true)])).toEqual({ isCutOff: true, message: 'etcdserver: no leader' })
})

test('a call that requires a leader waits for a handover, even if the replica has lost most links', async () => {
  const access: Partial<GroupAccess> = {
    isCutOff: () => true,
    whyNotReady: () => pause(500).then(() => undefined),
    atEnd: onTestFinished,
  }
  expect(await new LeaderMonitor(access as GroupAccess).isReachable()).toBe(true)
})

test('a replica that can read again has a leader, although its connection to the group is still being made', async () => {
  const refusals = ['it has no lease']
  const dialAsServer = vi.fn(() => ({ close: vi.fn(), cut: vi.fn() }) as never)
  const access: Partial<GroupAccess> = {
    group: 'main',
    whyNotReady: async () => refusals.pop(),
    configServers: () => ['127.0.0.1:1'],
    dialAsServer,
    atEnd: onTestFinished,
  }
  expect(await new LeaderMonitor(access as GroupAccess).isReachable()).toBe(true)
  expect(dialAsServer).toHaveBeenCalled()
})

test('a stream that requires a leader causes no reads while the replica hears from the config leader', async () => {
  const answers = [true, false]
  const readsAfter: number[] = []
  const access: Partial<GroupAccess> = {
    isCutOff: () => false,
    isMemberInContact: () => answers.shift() ?? true,
    whyNotReady: async () => void readsAfter.push(2 - answers.length),
    atEnd: onTestFinished,
  }
  void new LeaderMonitor(access as GroupAccess).untilLost(new AbortController().signal)
  await expect.poll(() => readsAfter, { timeout: 30_000 }).toEqual([2])
})

test('a write that was applied, and whose large reply was lost, is not reported as a refused request', () => {
  const errorOf = (outcome: 'applied' | 'not-applied') =>
    toEtcdError(new CoppiceError('', { code: 'TOO_LARGE', outcome }))
  expect(errorOf('applied')).toMatchObject({ code: 14, message: 'etcdserver: request timed out' })
  expect(errorOf('not-applied')).toMatchObject({ code: 3, message: 'etcdserver: request is too large' })
})
