// What a server shows over HTTP: to whom, and what when it cannot serve.
import { mkdtempSync, rmSync } from 'node:fs'
import { request, type IncomingHttpHeaders, type RequestOptions } from 'node:http'
import { request as secureRequest } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { StartConfigServerOptions } from '@coppice/configsvc/server'
import { OLDEST_PROTOCOL } from '@coppice/protocol'
import { Credentials } from '@coppice/runtime'
import { createLogger, secureTransport } from '@coppice/runtime/server'
import { startConfigServer } from '@coppice/server/configsvc'
import { afterAll, afterEach, expect, test } from 'vitest'
import { TestCa } from '../runtime/support/tls-kit.ts'
import { startConfigWire, stopAllWires } from '../runtime/support/wire-kit.ts'

const dir = mkdtempSync(join(tmpdir(), 'coppice-monitoring-'))
const running: { stop(): Promise<void> }[] = []
afterEach(() => Promise.all(running.splice(0).map((server) => server.stop())))
afterEach(stopAllWires)
afterAll(() => rmSync(dir, { recursive: true, force: true }))

async function server(id: string, options: Partial<StartConfigServerOptions> = {}): Promise<string> {
  const logger = createLogger({ id, role: 'config', level: 'silent' })
  const peers = [{ id, address: '127.0.0.1:0' }]
  const started = await startConfigServer({
    id,
    dataDir: join(dir, id),
    listen: '127.0.0.1:0',
    peers,
    logger,
    ...options,
  })
  running.push(started)
  return started.address
}

interface Answer {
  readonly status: number | undefined
  readonly headers: IncomingHttpHeaders
  readonly body: string
}
type Asked = RequestOptions & { by?: typeof request; rejectUnauthorized?: boolean; cert?: string; key?: string }

function get(address: string, path: string, { by = request, ...options }: Asked = {}): Promise<Answer> {
  const [host, port] = address.split(':')
  return new Promise((resolve, reject) => {
    by({ host, port, path, agent: false, ...options }, async (response) => {
      let body = ''
      for await (const part of response) body += part
      resolve({ status: response.statusCode, headers: response.headers, body })
    })
      .once('error', reject)
      .end()
  })
}

test('an unsecured server answers anybody who calls it by its address', async () => {
  const address = await server('c1')
  expect(await get(address, '/livez')).toMatchObject({ status: 200, body: 'ok\n' })
  const status = await get(address, '/status')
  expect(JSON.parse(status.body)).toMatchObject({ id: 'c1', address })
  expect(await get(address, '/status', { method: 'POST' })).toMatchObject({ status: 405 })
  expect(await get(address, '/nothing')).toMatchObject({ status: 426 })
  for (const path of ['//', '*', '/%']) expect(await get(address, path)).toMatchObject({ status: 426 })
  const strange = await get(address, '/status', { headers: { host: 'evil.example:80' } })
  expect(strange).toMatchObject({ status: 403, body: expect.stringContaining('--allow-origin http://evil.example:80') })
  expect(await get(address, '/livez', { headers: { host: 'evil.example:80' } })).toMatchObject({ status: 200 })
})

test('events arrive in order, and can be waited for', async () => {
  const address = await server('c2')
  const eventsAt = async (path: string): Promise<{ id: string; events: { number: number }[] }> =>
    JSON.parse((await get(address, path)).body)
  const { id, events } = await eventsAt('/events')
  const last = events.at(-1)!.number
  expect(id).toBe('c2')
  expect(events).toContainEqual(expect.objectContaining({ name: 'started', fields: expect.anything() }))
  expect(events.map(({ number }) => number)).toEqual(events.map((_, i) => i + 1))
  // The number is of a process before this one.
  expect((await eventsAt(`/events?after=${last + 1_000}&wait`)).events.length).toBeGreaterThan(0)
  const refused = get(address, '/events', { headers: { origin: 'https://other.example' } })
  expect(await refused).toMatchObject({ status: 403 })
  const later = await eventsAt(`/events?after=${last}&wait`)
  expect(later.events[0]!.number).toBe(last + 1)
  expect(await get(address, '/events?after=soon')).toMatchObject({ status: 400 })
})

test('a secured server requires a token or the certificate of a server', async () => {
  const ca = await TestCa.create()
  const credentials = Credentials.write(join(dir, 'c3'), { ...(await ca.issue('one/config/c3')), authMode: 'closed' })
  const address = await server('c3', { transport: secureTransport(credentials) })
  const tls = { by: secureRequest, rejectUnauthorized: false }
  expect(await get(address, '/livez', tls)).toMatchObject({ status: 200 })
  const missing = await get(address, '/status', tls)
  expect(missing).toMatchObject({ status: 401, headers: { 'www-authenticate': expect.stringMatching(/^Basic/) } })
  expect(missing.body).toContain('COPPICE_TOKEN')
  const { key, chain } = await ca.issue('one/replica/r1')
  expect(await get(address, '/status', { ...tls, key, cert: chain })).toMatchObject({ status: 200 })
})

test('a server that has skipped a release says so in its log and in /readyz', async () => {
  const older = await Promise.all(['c2', 'c3'].map((id) => startConfigWire(id, { speaks: OLDEST_PROTOCOL - 1 })))
  const peers = [
    { id: 'skipped', address: '127.0.0.1:0' },
    ...older.map(({ address }, i) => ({ id: `c${i + 2}`, address })),
  ]
  const log: string[] = []
  const logger = createLogger({ id: 'skipped', role: 'config', level: 'warn', write: (line) => log.push(line) })
  const address = await server('skipped', { peers, logger })
  const remedy = /c[23] runs a release of Coppice before 0.11.0, and a rolling upgrade cannot skip a release: upgrade/
  for (const path of ['/readyz', '/readyz?all'])
    await expect
      .poll(() => get(address, path), { timeout: 20_000 })
      .toMatchObject({ status: 503, body: expect.stringMatching(remedy) })
  expect(log.join('')).toMatch(remedy)
  expect(await get(address, '/livez')).toMatchObject({ status: 200 })
})
