// The order in which the dashboard asks the members of a group.
import { expect, test, vi } from 'vitest'
import { askAnyMember } from '../../../packages/monitoring/src/dashboard-api/forward.ts'

const never = () => new Promise<never>(() => undefined)
const answering = (status: number) => ({ ask: vi.fn(async () => ({ status })), ping: async () => undefined })
const dead = { ask: () => Promise.reject(new Error('refused')), ping: never }

test('a member that stands still, is gone or cannot serve is passed over', async () => {
  const last = answering(200)
  const members = [{ ask: never, ping: never }, dead, answering(503), answering(409), last]
  expect(await askAnyMember(members)).toEqual({ status: 409 })
  expect(last.ask).not.toHaveBeenCalled()
})

test('a member that is slow but responds to pings is not passed over', async () => {
  let answer: (answer: { status: number }) => void
  let pings = 0
  const slow = {
    ask: () => new Promise<{ status: number }>((resolve) => (answer = resolve)),
    ping: async () => void (++pings === 2 && answer({ status: 200 })),
  }
  const next = answering(200)
  expect(await askAnyMember([slow, next])).toEqual({ status: 200 })
  expect(next.ask).not.toHaveBeenCalled()
})

test('the last failure is the result if no member serves', async () => {
  expect(await askAnyMember([dead, answering(503)])).toEqual({ status: 503 })
  await expect(askAnyMember([answering(503), dead])).rejects.toThrow('refused')
})
