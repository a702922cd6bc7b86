// Jest's sandboxes share Node's clocks. A cluster that a failed test has left running must not keep them guarded.
import { uptime } from 'node:os'
import { expect, test } from 'vitest'
import { guard } from '../../../packages/machine/src/shell/guard.ts'

test('the clocks work again if a global cannot be replaced, as in a sandbox that has ended', () => {
  const scope = { name: 'add', rules: { records: 'outcomes', hasStrictGuard: true }, hasCreatedPromise: false }
  // The first call wraps the clocks for good.
  guard(scope as never, () => undefined)
  const { now } = performance
  Object.defineProperty(globalThis, 'queueMicrotask', { writable: false })
  try {
    expect(() => guard(scope as never, () => undefined)).toThrow('queueMicrotask')
  } finally {
    Object.defineProperty(globalThis, 'queueMicrotask', { writable: true })
  }
  expect(performance.now).toBe(now)
  expect(uptime()).toBeGreaterThan(0)
})
