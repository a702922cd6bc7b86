// The register in memory keeps what became durable through a crash, and loses the rest.
import { ZERO_BALLOT } from '@coppice/configsvc'
import { nextTurn } from '@coppice/runtime'
import { expect, test } from 'vitest'
import { MemoryRegister } from '../../../packages/embedded/src/shell/memory-register.ts'

test('the register keeps only what is durable', async () => {
  const content = { register: { storeId: 's', promised: ZERO_BALLOT, accepted: [] } }
  const store = new MemoryRegister(content)
  const reported: string[] = []
  const promise = (round: number) => ({ kind: 'promised' as const, ballot: { round, node: 'c1' } })
  store.write([promise(1)], () => reported.push('first'))
  expect(reported).toEqual([])
  await nextTurn()
  await nextTurn()
  store.write([promise(2)], () => reported.push('second'))
  await store.abandon()
  await nextTurn()
  expect(reported).toEqual(['first'])
  expect(new MemoryRegister(content).recovered.promised.round).toBe(1)
})
