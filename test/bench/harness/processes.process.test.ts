// The client process of the benchmarks. Node's own modules serve as workloads.
import type * as Assert from 'node:assert'
import type * as Timers from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { startClient } from '../../../bench/src/harness/processes.ts'

test('each of several concurrent calls gets its own result', async () => {
  const { ask } = startClient<typeof Timers>(onTestFinished, 'node:timers/promises')
  expect(await Promise.all([ask('setTimeout', 50, 'slow'), ask('setTimeout', 1, 'fast')])).toEqual(['slow', 'fast'])
})

test('an error of the workload fails only its call', async () => {
  const { ask } = startClient<typeof Assert>(onTestFinished, 'node:assert')
  await expect(ask('ok', false, 'the reason')).rejects.toThrow('the reason')
  await expect(ask('ok', true, 'no reason')).resolves.toBeUndefined()
})

test('the end of the process fails the pending calls and all later ones', async () => {
  const { ask, kill } = startClient<typeof Timers>(onTestFinished, 'node:timers/promises')
  await Promise.all([expect(ask('setTimeout', 600_000)).rejects.toThrow(/has ended|EPIPE/), kill()])
  await expect(ask('setTimeout', 1)).rejects.toThrow(/has ended|EPIPE|Channel closed/)
})
