// Which operations are taken when there is no room.
import { nodeBytes } from '@coppice/runtime'
import { encodeCondPut, encodeDelete, encodePut, KvMachine } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import {
  encodeAcquire,
  encodeRelease,
  encodeRenew,
} from '../../../packages/vkv/src/core/wire/operations/lock-operations.ts'
import {
  encodeEndSession,
  encodeKeepAlive,
  encodeOpenSession,
} from '../../../packages/vkv/src/core/wire/operations/session-operations.ts'
import { DrivenMachine } from '../support/machine-help.ts'

const machine = new KvMachine(nodeBytes)
const key = Buffer.from('key')
const isTaken = (operation: Uint8Array) => machine.allowedWhenFull(operation, 0, operation.length)

test.each([
  ['delete', encodeDelete(key)],
  ['conditional delete', encodeCondPut(key, key, undefined)],
  ['release', encodeRelease(key, key, 1)],
  ['renew', encodeRenew(key, key, 1, 1_000)],
  ['keep alive', encodeKeepAlive([1])],
  ['end of a session', encodeEndSession(1, 1)],
])('%s is allowed when the store is full', (_, operation) => {
  expect(isTaken(operation)).toBe(true)
})

test.each([
  ['put', encodePut(key, key)],
  ['conditional put', encodeCondPut(key, undefined, key)],
  ['acquire', encodeAcquire(key, key, 1_000, 0)],
  ['new session', encodeOpenSession(1_000, key)],
])('%s is not allowed when the store is full', (_, operation) => {
  expect(isTaken(operation)).toBe(false)
})

test('deletes reduce the size and increase the spare memory', () => {
  // It remembers nothing of what was there: that would be a part of its size.
  const driven = new DrivenMachine(undefined, 0)
  const store = driven.machine
  const keys = Array.from({ length: 2_000 }, (_, i) => Buffer.from(`key ${i}`))
  const value = Buffer.alloc(1_000)
  for (const each of keys) driven.apply(encodePut(each, value))
  const full = store.size
  expect(full.bytes).toBeGreaterThan(2_000_000)
  for (const each of keys) driven.apply(encodeDelete(each))
  expect(store.size.bytes).toBeLessThan(full.bytes / 100)
  expect(store.size.spareBytes).toBeGreaterThan(full.bytes - store.size.bytes)
  const large = Buffer.alloc(100_000)
  driven.apply(encodePut(key, large))
  expect(store.size.bytes).toBeGreaterThan(100_000)
  driven.apply(encodePut(key, Buffer.alloc(50_000)))
  expect(store.size.bytes).toBeLessThan(100_000)
  driven.apply(encodeDelete(key))
  expect(store.size.bytes).toBeLessThan(50_000)
})
