// The table of idempotency keys stays within the heap and within the size of a Map, and shrinks after a burst.
import { command, defineMachine } from '@coppice/machine'
import { Writer } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { expect, test, vi } from 'vitest'
import { sweepKeys } from '../../../../packages/machine/src/core/replay/unindexed-work.ts'
import { ONCE, rememberReply } from '../../../../packages/machine/src/core/work/idempotency.ts'
import { DefinedMachine } from '../../../../packages/machine/src/core/machine.ts'
import type { Watchdog } from '../../../../packages/machine/src/core/ports.ts'
import type { Root } from '../../../../packages/machine/src/core/root.ts'
import { decodeReply, encodeCall, encodeSetClock } from '../../../../packages/machine/src/core/wire.ts'
import { guard } from '../../../../packages/machine/src/shell/guard.ts'

vi.mock('../../../../packages/machine/src/core/work/idempotency.ts', async (original) => ({
  ...(await original<object>()),
  MAX_KEYS: 3,
}))

const TTL_MS = 1_000
const { versions } = defineMachine({
  name: 'echo',
  version: 1,
  initial: () => ({}),
  commands: { echo: command(() => 'done') },
})

function newPrimary(isHeapFull: () => boolean) {
  const watchdog: Watchdog = {
    run: (batch) => void batch(),
    now: () => 0,
    isHeapFull,
    legacyLimitMs: undefined,
    overruns: new Map(),
  }
  const machine = new DefinedMachine(versions, { bytes: nodeBytes, guard, watchdog, report() {}, isDevelopment: false })
  let index = 0
  const apply = (operation: Uint8Array, elapsedMs: number): unknown => {
    const out = new Writer()
    machine.apply(++index, elapsedMs, operation, 0, operation.length, out, { change() {} })
    const reply = decodeReply(out.take(), nodeBytes)
    return reply.kind === 'failed' ? reply.code : reply.kind
  }
  machine.supervision.enable(true)
  apply(encodeSetClock(1, 1), 0)
  const call = encodeCall('echo', undefined, 0, nodeBytes)
  return {
    call: (key: string, elapsedMs = 0) => apply(encodeCall(ONCE, [key, TTL_MS, call], index, nodeBytes), elapsedMs),
    takeAborts: machine.supervision.takeAborts,
  }
}

test('a full heap takes a new idempotency key only in place of an expired one', () => {
  let isFull = false
  const { call, takeAborts } = newPrimary(() => isFull)
  expect(call('a')).toBe('done')
  isFull = true
  expect([call('a'), call('b')]).toEqual(['done', 'STATE_TOO_LARGE'])
  expect(takeAborts()).toMatchObject([{ index: 4 }])
  expect([call('b', TTL_MS), call('c', TTL_MS)]).toEqual(['done', 'STATE_TOO_LARGE'])
})

test('a full table takes a new idempotency key only in place of an expired one', () => {
  const { call } = newPrimary(() => false)
  expect(['a', 'b', 'c', 'a', 'd'].map((key) => call(key))).toEqual(['done', 'done', 'done', 'done', 'TOO_LARGE'])
  expect(call('d', TTL_MS)).toBe('done')
})

test('before log format 7, new keys remove the expired keys of a burst', () => {
  const root = {} as Root
  const add = (count: number, now: number): void => {
    for (let i = 0; i < count; i++) {
      sweepKeys(root, now)
      rememberReply(root, `${now}/${i}`, { command: 'echo', reply: new Uint8Array(), until: now + TTL_MS })
    }
  }
  add(5_000, 0)
  expect(root.keys!.size).toBe(5_000)
  add(800, TTL_MS)
  expect(root.keys!.size).toBe(800)
})
