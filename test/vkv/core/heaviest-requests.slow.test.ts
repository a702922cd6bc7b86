// No request holds the event loop: the heaviest form of each one runs on a replica's core, and every step is measured.
// The work of a step is counted and asserted. Its time is only printed.
import { MAX_MESSAGE_BYTES, MAX_VALUE_BYTES } from '@coppice/protocol'
import { workDone } from '@coppice/vkv/internal'
import { expect, test } from 'vitest'
import { NAMES } from '../../../packages/vkv/src/core/operation-table.ts'
import { heaviestRequests } from '../support/heaviest-requests.ts'
import { StoreClient } from '../../replica/support/store-client.ts'
import { SLICE } from '../../../packages/replica/src/core/tuning.ts'

/** A slice, and then one request that cannot pause, such as a page of 16,384 keys. */
const MAX_STEP_WORK = 8 * SLICE.work
/** Comparing a value of the maximum size, and then replacing it. */
const LARGEST_VALUE_WORK = MAX_VALUE_BYTES / 32 + (4 * MAX_VALUE_BYTES) / 256

test('every operation and query does a bounded amount of work and output in each step', () => {
  const client = new StoreClient({ ids: ['a'] })
  const core = client.setup.c.server('a').core!
  const step = core.step.bind(core)
  let most = { work: 0, ms: 0 }
  core.step = (now, input) => {
    const [work, begun, usage] = [workDone(), performance.now(), process.cpuUsage()]
    const effects = step(now, input)
    // The elapsed time includes other programs, and the CPU time includes other threads.
    const { user, system } = process.cpuUsage(usage)
    const ms = Math.min(performance.now() - begun, (user + system) / 1_000)
    most = { work: Math.max(most.work, workDone() - work), ms: Math.max(most.ms, ms) }
    return effects
  }
  const sent = { operations: new Set<string>(), queries: new Set<string>() }
  const lines = ['total work  per step    ms  request']
  const batches = heaviestRequests()
  for (let next = batches.next(); next.done !== true;) {
    const { title, of, requests, hasLargestValue } = next.value
    for (const request of requests) sent[of].add(String(request[0]))
    most = { work: 0, ms: 0 }
    const before = workDone()
    const replies = of === 'operations' ? client.submit(requests) : client.read(requests)
    const columns = [`${workDone() - before}`.padStart(10), `${most.work}`.padStart(9), most.ms.toFixed(0).padStart(5)]
    lines.push(`${columns.join(' ')}  ${title}`)
    expect.soft(most.work, title).toBeLessThan(MAX_STEP_WORK + (hasLargestValue ? LARGEST_VALUE_WORK : 0))
    expect.soft(Math.max(...replies.map(({ length }) => length)), title).toBeLessThan(MAX_MESSAGE_BYTES)
    next = batches.next(replies)
  }
  console.log(lines.join('\n'))
  expect(Object.keys(NAMES.operations).filter((kind) => !sent.operations.has(kind))).toEqual([])
  expect(Object.keys(NAMES.queries).filter((kind) => !sent.queries.has(kind))).toEqual([])
})
