// What users write: URLs, durations, options; deadlines of many calls under one timer; a real
// socket where nobody listens.
import { createServer } from 'node:net'
import { inspect } from 'node:util'
import { connectClerk, parseClusterUrl } from '@coppice/clerk'
import { EMPTY_BYTES, positiveDuration } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { type Call, newCall } from '../../../packages/clerk/src/client/calls/call.ts'
import { TimeoutQueue } from '../../../packages/clerk/src/client/calls/timeout-queue.ts'
import { targetOf } from '../../../packages/clerk/src/shell/target.ts'
import { seeded } from '../../kit/random.mjs'
import { FakeTime } from '../support/fake-time.ts'
import { errorOf } from '../support/fake-cluster.ts'

test('parseClusterUrl reads addresses and the group', () => {
  expect(parseClusterUrl('coppice://a:1,b:2')).toEqual({ configServers: ['a:1', 'b:2'], group: 'main' })
  expect(parseClusterUrl('coppice://[::1]:7101/orders')).toEqual({ configServers: ['[::1]:7101'], group: 'orders' })
  expect(parseClusterUrl('coppice://a:1,a:1/')).toEqual({ configServers: ['a:1'], group: 'main' })
})

const HEX = '0123456789abcdef'.repeat(4)
const COLONS = HEX.toUpperCase().replace(/..(?=.)/g, '$&:')

test('parseClusterUrl reads fingerprints and a join secret', () => {
  const plain = { configServers: ['a:1'], group: 'main' }
  expect(parseClusterUrl(`coppice://a:1?ca=sha256:${HEX}`)).toEqual({ ...plain, ca: [`sha256:${HEX}`] })
  expect(parseClusterUrl(`coppice://a:1/?ca=sha256:${COLONS}`)).toEqual({ ...plain, ca: [`sha256:${HEX}`] })
  const other = HEX.replaceAll('0', 'f')
  expect(parseClusterUrl(`coppice://a:1/g?ca=sha256:${HEX},sha256:${other}#join-abc_-1`)).toEqual({
    configServers: ['a:1'],
    group: 'g',
    ca: [`sha256:${HEX}`, `sha256:${other}`],
    join: 'join-abc_-1',
  })
})

test.each([
  ['http://a:1', 'coppice://'],
  ['coppice://', 'no config server address'],
  ['coppice://a', '"a" is not host:port'],
  ['coppice://a:1,b:99999', '"b:99999" is not host:port'],
  ['coppice://a:1/Not Good', '"Not Good" is not a valid group name'],
  ['coppice://a:1?ca=sha256:12', '"sha256:12" is not a CA fingerprint'],
  ['coppice://a:1?ca=', 'is not a CA fingerprint'],
  ['coppice://a:1?tls=1', '"ca" and "map" are the only query parameters'],
  ['coppice://a:1?map=a:1', 'ADVERTISED=REACHABLE'],
  ['coppice://a:1?map=a:1=b', '"b" is not host:port'],
  ['coppice://a:1#x', 'a join secret starts with "join-"'],
])('parseClusterUrl names the mistake in %s', (url, message) => {
  expect(() => parseClusterUrl(url)).toThrow(message)
})

const SECRET = 'hunter2hunter2hunter2hunter2'

test.each([
  `coppice://user:${SECRET}@a:1`,
  `coppice://user:x/${SECRET}@a:1`,
  `coppice://user:x,${SECRET}#y@a:1`,
  `coppice://user:${SECRET}`,
  `http://user:${SECRET}@a:1`,
  `coppice://a:1?token=${SECRET}`,
  `coppice://a:1?${SECRET}`,
  `coppice://a:1#${SECRET}`,
  `coppice://a:1/cop_${SECRET}X`,
  `coppice://cop_${SECRET}`,
  `coppice://a:1?ca=cop_${SECRET}`,
  SECRET,
  `cop_${SECRET}`,
  [`user:${SECRET}@a:1`],
  [`join-${SECRET}`],
])('the error for connection mistake %# shows no secret', async (url) => {
  const error = await errorOf(connectClerk(url))
  expect(error).toMatchObject({ code: 'INVALID_ARGUMENT' })
  expect(inspect(error, { depth: 9 }).replaceAll(/^ +at .*$/gm, '')).not.toContain(SECRET)
})

test('parseClusterUrl reads a proxy and an address map', () => {
  expect(parseClusterUrl('coppice+wss://a,[::1],b:8443/orders')).toEqual({
    configServers: ['a:443', '[::1]:443', 'b:8443'],
    group: 'orders',
    proxy: true,
  })
  expect(parseClusterUrl('coppice://a:1?map=a:1=b:2,a%3A2%3Db%3A3').addressMap).toEqual({ 'a:1': 'b:2', 'a:2': 'b:3' })
  expect(() => targetOf(`coppice+wss://a?ca=sha256:${HEX}`, {}, undefined, {})).toThrow('verified by its host name')
})

test('the environment names the cluster, and its token is sent to no other', () => {
  const env = { COPPICE_URL: 'coppice://a:1/orders', COPPICE_TOKEN: 'mine' }
  const target = { configServers: ['a:1'], routes: expect.anything(), group: 'orders', token: 'mine', dial: undefined }
  expect(targetOf(undefined, {}, undefined, env)).toEqual(target)
  expect(targetOf(env.COPPICE_URL, {}, undefined, env)).toEqual(target)
  expect(targetOf(undefined, { token: 'other', group: 'g' }, undefined, env)).toMatchObject({
    token: 'other',
    group: 'g',
  })
  expect(targetOf('coppice://b:1', {}, undefined, env).token).toBeUndefined()
  expect(targetOf(['a:1'], {}, undefined, env).token).toBeUndefined()
  expect(() => targetOf(undefined, {}, undefined, {})).toThrow('set COPPICE_URL')
})

test.for(['\n', '\r', '\r\n', ' '])('a URL and a token work with %j after them', (end) => {
  const env = { COPPICE_URL: `coppice://a:1/orders${end}`, COPPICE_TOKEN: `mine${end}` }
  const target = { configServers: ['a:1'], group: 'orders', token: 'mine' }
  for (const url of [undefined, env.COPPICE_URL, 'coppice://a:1/orders'])
    expect(targetOf(url, {}, undefined, env)).toMatchObject(target)
  expect(targetOf(env.COPPICE_URL, { token: env.COPPICE_TOKEN }, undefined, {})).toMatchObject(target)
  expect(() => targetOf(undefined, {}, undefined, { COPPICE_URL: end })).toThrow('set COPPICE_URL')
})

test('the option ca selects TLS, and an invalid value is named', () => {
  const fingerprint = `sha256:${HEX}`
  expect(targetOf(`coppice://a:1?ca=${fingerprint}`, {}, undefined, {}).dial).toBeTypeOf('function')
  expect(targetOf(['a:1'], { ca: fingerprint }, undefined, {}).dial).toBeTypeOf('function')
  expect(() => targetOf(['a:1'], { ca: 'ca.pem' }, undefined, {})).toThrow('"ca.pem" is not a CA fingerprint')
  expect(() => targetOf(['a:1'], { ca: '-----BEGIN CERTIFICATE-----\nx' }, undefined, {})).toThrow(
    'no readable certificate',
  )
  expect(() => targetOf('coppice://a:1#join-abc', {}, undefined, {})).toThrow('"coppice join"')
})

test('positiveDuration reads units', () => {
  expect([250, '250ms', '10s', '1.5m', '1h'].map(positiveDuration)).toEqual([250, 250, 10_000, 90_000, 3_600_000])
  expect([0, -1, '', '-10', 'soon', '0s'].map(positiveDuration)).toEqual(Array.from({ length: 6 }, () => undefined))
})

test('connectClerk names an invalid option', async () => {
  const misspelt = { maxInflight: 3 } as object
  expect((await errorOf(connectClerk('coppice://a:1', misspelt))).message).toContain('maxInflight')
  const error = await errorOf(connectClerk('coppice://a:1', { timeout: 'soon' }))
  expect(error).toMatchObject({ code: 'INVALID_ARGUMENT' })
  expect(error.message).toContain('timeout')
})

test('connectClerk names the address at which nobody listens', async () => {
  const server = createServer()
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as { port: number }
  await new Promise((resolve) => server.close(resolve))
  const error = await errorOf(connectClerk([`127.0.0.1:${port}`], { timeout: 200 }))
  expect(error).toMatchObject({ code: 'UNAVAILABLE', outcome: 'not-applied' })
  expect(error.message).toContain(`127.0.0.1:${port}`)
})

test('deadlines fire with their bucket and share one timer', async () => {
  const time = new FakeTime()
  const due: Call[] = []
  const deadlines: TimeoutQueue = new TimeoutQueue(time.clock, (call) => {
    deadlines.remove(call)
    due.push(call)
  })
  const owner = { withdraw: () => 'unknown' as const, lastFailure: () => '' }
  const calls = Array.from({ length: 1_000 }, () => newCall(owner, EMPTY_BYTES).call)
  const began = time.now
  for (const [i, call] of calls.entries()) deadlines.add(call, 1_000 - i)
  expect(time.pending).toBe(1)
  for (const call of calls.slice(0, 500)) deadlines.remove(call)
  await time.run(495)
  expect(due.length).toBeGreaterThan(480)
  expect(due.every((call, i) => i === 0 || calls.indexOf(due[i - 1]!) >= calls.indexOf(call) - 10)).toBe(true)
  await time.run(20)
  expect(due.length).toBe(500)
  expect(deadlines.size).toBe(0)
  expect(time.now - began).toBe(515)
  deadlines.endTurn(1_000)
  expect(time.pending).toBe(0)
})

test('among answered calls, each other call times out at its own time, and default timeouts keep their order', async () => {
  const [time, random] = [new FakeTime(), seeded(1)]
  const dueAt = new Map<Call, number>()
  const defaults = new Set<Call>()
  const end = (call: Call) => (queue.remove(call), dueAt.delete(call), defaults.delete(call))
  const queue: TimeoutQueue = new TimeoutQueue(time.clock, (call) => {
    expect(time.now).toBe(dueAt.get(call))
    if (defaults.has(call)) expect([...defaults].indexOf(call)).toBe(0)
    end(call)
  })
  const owner = { withdraw: () => 'unknown' as const, lastFailure: () => '' }
  const below = (n: number) => Math.floor(random() * n)
  for (let turn = 0; turn < 1_000; turn++) {
    for (let n = below(4); n > 0; n--) {
      const { call } = newCall(owner, EMPTY_BYTES)
      const ms = below(2) * below(900)
      if (ms > 0) queue.add(call, ms)
      else queue.addToTurn(call)
      if (ms === 0) defaults.add(call)
      dueAt.set(call, ms > 0 ? Math.ceil((time.now + ms) / 10) * 10 : time.now + 300)
      if (below(2) === 0) end([...dueAt.keys()][below(dueAt.size)]!)
    }
    queue.endTurn(300)
    expect(queue.calls().length).toBe(dueAt.size)
    await time.run(below(3))
  }
  await time.run(1_000)
  expect([dueAt.size, queue.size, time.pending]).toEqual([0, 0, 0])
})
