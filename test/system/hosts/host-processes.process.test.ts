// The two processes of a host, and what happens when one of them or its config server fails.
import { once } from 'node:events'
import { readFileSync, renameSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { parseHostPort } from '@coppice/protocol'
import { setFence } from '@coppice/runtime/server'
import { allProcesses, startTimeOf } from '@coppice/server/internal/process'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freeAddress, until } from '../../kit/index.mjs'

const host = new Host()
let address = ''

/** The process that has last locked the directory of a server or, without `id`, of the host. */
const pidOf = (id = ''): number => JSON.parse(readFileSync(join(host.dataDir, id, 'LOCK'), 'utf8')).pid
const startsOf = (id: string): number => host.err.split(`${id} listens on`).length - 1
const put = async (value: string): Promise<void> =>
  expect(await host.coppice(['kv', 'put', 'key', value, '--timeout', '60s'])).toMatchObject({ code: 0 })

beforeAll(async () => {
  address = await freeAddress()
  await host.start(['init', '--listen', address])
})

afterAll(() => host.remove())

test('the command runs the config server itself, and the replica as its only child', () => {
  expect(pidOf('c1')).toBe(pidOf())
  expect(allProcesses().flatMap(({ pid, parent }) => (parent === pidOf() ? [pid] : []))).toEqual([pidOf('r1')])
})

test('a killed replica is started again, while the config server keeps running', async () => {
  process.kill(pidOf('r1'), 'SIGKILL')
  await until('the second start of r1', () => startsOf('r1') === 2)
  await put('after the replica')
  expect(host.err).toContain('r1 died (SIGKILL) and is started again')
  expect(startsOf('c1')).toBe(1)
})

test('a config server that halts is started again in a process of its own, while the replica keeps running', async () => {
  const replica = pidOf('r1')
  const file = join(host.dataDir, 'c1', 'register', 'data.mdb')
  // The same file returns, because a copy would lack whatever the server writes before it halts, and be refused.
  renameSync(file, `${file}.aside`)
  await until('the halt of c1', () => host.err.includes('c1 died'), 60_000)
  renameSync(`${file}.aside`, file)
  await until('the second start of c1', () => startsOf('c1') === 2, 60_000)
  expect(host.err).toMatch(/c1 died \(.*data\.mdb was deleted or replaced.*\) and is started again/)
  expect(await host.coppice(['affinity', 'auto', '--timeout', '60s'])).toMatchObject({ code: 0 })
  expect(pidOf('r1')).toBe(replica)
  expect(pidOf('c1')).not.toBe(pidOf())
})

test('the servers stop when the command is killed', async () => {
  const servers = ['c1', 'r1'].map(pidOf)
  await host.kill()
  await until('the end of the servers', () => servers.every((pid) => startTimeOf(pid) === undefined))
})

test('a config server that cannot start is retried, while the replica runs', async () => {
  const { host: ip, port } = parseHostPort(address)!
  const occupant = createServer((socket) => socket.destroy()).listen(port, ip)
  onTestFinished(() => void occupant.close())
  await once(occupant, 'listening')
  const started = host.start(['run']).catch(() => undefined)
  await until('the start of r1', () => startsOf('r1') === 3)
  await until('the second failure of c1', () => host.err.includes('c1 died (exit code 1) and is started again'))
  expect(host.err).toMatch(/c1 died \(port .* is taken/)
  occupant.close()
  await until('the third start of c1', () => startsOf('c1') === 3, 60_000)
  await put('after the config server')
  expect((await host.stop()).code).toBe(0)
  await started
})

test('a fenced server stops the host with exit code 4, and is not said to start again', async () => {
  await host.start(['run'])
  const from = host.err.length
  setFence(join(host.dataDir, 'r1'), 'its cluster was replaced')
  process.kill(pidOf('r1'), 'SIGKILL')
  await until('the end of the host', () => !host.isRunning)
  expect((await host.stop()).code).toBe(4)
  expect(host.err.slice(from)).toContain('r1 is fenced')
  expect(host.err.slice(from)).not.toContain('started again')
})
