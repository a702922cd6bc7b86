import { expect, test } from 'vitest'
import { InlineSyncPolicy } from '../../../../packages/replica/src/shell/log/inline-sync-policy.ts'

/** Counts the writes in the thread pool until the next inline write. */
function poolWrites(policy: InlineSyncPolicy): number {
  let n = 0
  while (!policy.isInline) {
    policy.wroteInPool()
    n++
  }
  return n
}

test('a fast disk is written inline after a while, despite an occasional slow write', () => {
  const policy = new InlineSyncPolicy()
  expect(poolWrites(policy)).toBe(64)
  for (let i = 0; i < 1_000; i++) policy.wroteInline(i % 50 === 25 ? 2 : 0.15)
  expect(policy.isInline).toBe(true)
})

test('inline writes to a slow disk are tried less and less often', () => {
  const policy = new InlineSyncPolicy()
  const pauses = Array.from({ length: 8 }, () => {
    const n = poolWrites(policy)
    policy.wroteInline(1.2)
    return n
  })
  expect(pauses).toEqual([64, 64, 128, 256, 512, 1_024, 2_048, 4_096])
  poolWrites(policy)
  // After many fast writes, the pause is as short as at the beginning.
  for (let i = 0; i < 300; i++) policy.wroteInline(0.1)
  policy.wroteInline(30)
  expect(poolWrites(policy)).toBe(64)
})

test('one very slow write moves the writes to the thread pool', () => {
  const policy = new InlineSyncPolicy()
  poolWrites(policy)
  for (let i = 0; i < 20; i++) policy.wroteInline(0.1)
  policy.wroteInline(11)
  expect(policy.isInline).toBe(false)
})
