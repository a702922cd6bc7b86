// What of a process's open files and memory clients may take.
import { expect, test } from 'vitest'
import { connectionLimits, retryWhileOutOfFiles } from '../../../packages/runtime/src/process/open-files.ts'
import { SendBudget } from '../../../packages/runtime/src/network/link/send-budget.ts'

const MiB = 1024 * 1024

test('connection limits leave a server the files that it needs', () => {
  for (const files of [64, 256, 300, 1_024, 20_000, 1_048_576]) {
    const { clients, all } = connectionLimits(files)
    expect(clients).toBeGreaterThanOrEqual(files / 2)
    expect(all).toBeGreaterThan(clients)
    expect(files - all).toBeGreaterThanOrEqual(24)
  }
  expect(connectionLimits(Infinity)).toMatchObject({ clients: Infinity, all: Infinity })
})

test('retryWhileOutOfFiles retries only while file descriptors are exhausted', async () => {
  let tries = 0
  const full = (): Promise<string> =>
    ++tries < 3 ? Promise.reject(Object.assign(new Error('full'), { code: 'EMFILE' })) : Promise.resolve('open')
  expect(await retryWhileOutOfFiles(full)).toBe('open')
  expect(tries).toBe(3)
  const missing = Object.assign(new Error('none'), { code: 'ENOENT' })
  await expect(retryWhileOutOfFiles(() => Promise.reject(missing))).rejects.toBe(missing)
})

class Connection {
  queuedBytes: number
  takenAt = 0
  given = false
  constructor(queuedBytes: number) {
    this.queuedBytes = queuedBytes
  }
  giveUp(): void {
    this.given = true
    this.queuedBytes = 0
  }
}

test('beyond the send budget, a client that reads nothing is disconnected', () => {
  let now = 0
  const budget = new SendBudget(10 * MiB, () => now)
  const [stalled, busy, small] = [new Connection(4 * MiB), new Connection(5 * MiB), new Connection(1_000)]
  for (const each of [stalled, busy, small]) budget.note(each)
  now = 5_000
  busy.takenAt = 4_990
  budget.note(busy)
  expect([stalled.given, busy.given, small.given]).toEqual([false, false, false])
  busy.queuedBytes = 8 * MiB
  budget.note(busy)
  expect([stalled.given, busy.given, small.given]).toEqual([true, false, false])
})

test('a client that reads its replies stays up to twice the send budget', () => {
  const budget = new SendBudget(10 * MiB, () => 100)
  const [first, second] = [new Connection(8 * MiB), new Connection(8 * MiB)]
  budget.note(first)
  budget.note(second)
  expect([first.given, second.given]).toEqual([false, false])
  second.queuedBytes = 13 * MiB
  budget.note(second)
  expect([first.given, second.given].filter(Boolean).length).toBe(1)
})

test('bytes that were read no longer count against the send budget', () => {
  let now = 0
  const budget = new SendBudget(10 * MiB, () => now)
  const [first, second] = [new Connection(8 * MiB), new Connection(8 * MiB)]
  budget.note(first)
  first.queuedBytes = 0
  now = 5_000
  budget.note(second)
  expect([first.given, second.given]).toEqual([false, false])
})
