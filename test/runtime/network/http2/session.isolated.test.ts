// How long an HTTP/2 connection without a valid token stays open, with fake timers.
import { duplexPair } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Http2Session } from '../../../../packages/runtime/src/network/http2/session.ts'
import { framesOf, GOAWAY, PREFACE, request, settings } from './core/peer.ts'

const clock = vi.hoisted(() => ({ now: 1, tick: () => undefined as void }))
vi.mock('../../../../packages/runtime/src/process/time/timers.ts', async (original) => ({
  ...(await original<object>()),
  monotonicMs: () => clock.now,
  setInterval: (tick: () => void) => ((clock.tick = tick), { unref: () => undefined }),
}))

test('a connection without a token gets GOAWAY five seconds after its first request, and none before it', async () => {
  const [client, server] = duplexPair()
  onTestFinished(() => void server.destroy())
  const received: Buffer[] = []
  client.on('data', (chunk: Buffer) => received.push(chunk))
  const socket = Object.assign(server, { setNoDelay: () => server })
  new Http2Session(socket as never, { needsToken: true, refusal: () => undefined, onRequest: () => undefined }).start()
  const isSentAwayAfter = async (input: Buffer, ms: number): Promise<boolean> => {
    client.write(input)
    await nextTurn()
    clock.now += ms
    clock.tick()
    await nextTurn()
    await nextTurn()
    return framesOf(Buffer.concat(received)).some(({ type }) => type === GOAWAY)
  }
  expect(await isSentAwayAfter(Buffer.concat([PREFACE, settings()]), 10_000)).toBe(false)
  for (let i = 0; i < 100; i++) expect(await isSentAwayAfter(settings(), 10_000)).toBe(false)
  expect(await isSentAwayAfter(request(1), 4_000)).toBe(false)
  expect(await isSentAwayAfter(settings(), 1_000)).toBe(true)
})
