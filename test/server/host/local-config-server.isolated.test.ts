// How the config server in the supervisor's process is stopped.
import type { RunningConfigServer } from '@coppice/configsvc/server'
import { afterEach, expect, test, vi } from 'vitest'
import { LocalConfigServer } from '../../../packages/server/src/host/local-config-server.ts'
import { freshDir } from '../../replica/shell/support/stores.ts'

afterEach(() => {
  vi.restoreAllMocks()
  vi.useRealTimers()
})

function setUp(overrides: Partial<RunningConfigServer> = {}) {
  const calls: string[] = []
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  const running: RunningConfigServer = {
    [Symbol.asyncDispose]: () => running.stop(),
    address: 'here:1',
    stopped: new Promise(() => undefined),
    chosenVersion: () => 7,
    leave: async () => void calls.push('leave'),
    stop: async () => void calls.push('stop'),
    ...overrides,
  }
  const onDeath = (how: string) => void calls.push(how)
  const serve = async () => running
  const server = new LocalConfigServer({ id: 'c1', dataDir: freshDir(), serve, onDeath })
  return { server, calls, stderr }
}

test.each([
  ['SIGTERM', ['leave', 'stop']],
  ['SIGINT', ['stop']],
] as const)('after %s the server does %j', async (signal, expected) => {
  const { server, calls } = setUp()
  await server.start()
  expect(server.version).toBe(7)
  await server.stop(signal)
  expect(calls).toEqual(expected)
  expect(server.version).toBeUndefined()
})

test('a server that is stopped while it starts does not stay up', async () => {
  const { server, calls } = setUp()
  await Promise.all([server.start(), server.stop('SIGTERM')])
  expect(calls).toEqual(['stop'])
})

test('a halted server is closed before its death is reported', async () => {
  const { server, calls } = setUp({ stopped: Promise.resolve({ exitCode: 1, reason: 'broken\n  at somewhere' }) })
  await server.start()
  await expect.poll(() => calls).toEqual(['stop', 'broken'])
})

test('a server whose disk hangs ends the process with exit code 1', async () => {
  const exit = vi.spyOn(process, 'exit').mockReturnValue(undefined as never)
  const { server, stderr } = setUp({ stop: () => new Promise(() => undefined) })
  await server.start()
  vi.useFakeTimers()
  void server.stop('SIGINT')
  await vi.advanceTimersByTimeAsync(8_000)
  expect(exit).toHaveBeenCalledWith(1)
  expect(stderr).toHaveBeenCalledWith(expect.stringContaining('c1 cannot be stopped'))
})
