// The rules for origins and methods that hold for every path of a server's port.
import { startEmbedded } from '@coppice/embedded'
import { afterAll, expect, test } from 'vitest'
import { senderOf } from '../../../../packages/runtime/src/network/http/origin.ts'
import { overHttp1, overHttp2 } from '../../support/http-kit.ts'

const cluster = await startEmbedded({ listen: true, replicas: 1 })
afterAll(() => cluster.close())
const db = await cluster.connect()
const { address } = db.clerk.configuration!.servers[0]!

const IP = '10.0.0.1:7111'
const none = undefined

test.each([
  // The sender, Origin, Host, Sec-Fetch-Site, and the result without and with tokens.
  ['a program', none, IP, none, 'own own'],
  ['the dashboard', `http://${IP}`, IP, none, 'own own'],
  ["the dashboard under the certificate's name", 'https://db.test', 'db.test', none, 'own own'],
  ['the dashboard behind a proxy', 'https://ops.test', IP, 'same-origin', 'own own'],
  ["the dashboard behind an upstream's name", 'https://ops.test', 'upstream', 'same-origin', 'foreign own'],
  ['the dashboard behind a listed plain proxy', 'http://plain.test', IP, none, 'own own'],
  ['a listed page', 'https://shop.test', IP, 'cross-site', 'allowed allowed'],
  ['a listed page in an old browser', 'https://shop.test', IP, none, 'allowed allowed'],
  ['a listed page on plain HTTP', 'http://plain.test', IP, 'cross-site', 'allowed allowed'],
  ['another site', 'https://other.test', IP, 'cross-site', 'foreign foreign'],
  ['another site on plain HTTP', 'http://other.test', IP, none, 'foreign foreign'],
  ['another port of the same name', 'https://db.test:8443', IP, 'same-site', 'foreign foreign'],
  ['another scheme of the same name', 'http://db.test', 'db.test', 'cross-site', 'foreign foreign'],
  ['a sandboxed frame', 'null', IP, 'cross-site', 'foreign foreign'],
  ['another site whose Origin a proxy has removed', none, IP, 'cross-site', 'foreign foreign'],
  ['a name that was pointed at the server', 'http://other.test', 'other.test', none, 'foreign foreign'],
])('a POST from %s is classified', (_, origin, host, site, expected) => {
  const request = { method: 'POST', url: '/', headers: { origin, host, 'sec-fetch-site': site } }
  const names = {
    allowOrigins: ['https://shop.test', 'http://plain.test'],
    hasName: (name: string) => name === 'db.test',
  }
  const senders = [false, true].map((isSecured) => senderOf(request, { ...names, needsToken: () => isSecured }))
  expect(senders.join(' ')).toBe(expected)
})

test.each(['/page/keys/change', '/keys/change'])(
  'behind a proxy, only the dashboard can write with %s',
  async (path) => {
    const body = JSON.stringify({ action: 'put', key: Buffer.from(path).toString('hex'), ifVersion: 0, value: '31' })
    const save = async (site: string, type: string): Promise<number> => {
      const headers = { origin: 'https://ops.test', 'sec-fetch-site': site, 'content-type': type }
      return (await overHttp1(address, { path, body, headers })).status
    }
    expect(await save('cross-site', 'application/json')).toBe(403)
    expect(await save('same-origin', 'text/plain; application/json')).toBe(403)
    expect(await db.kv.has(path)).toBe(false)
    expect(await save('same-origin', 'Application/JSON; charset=utf-8')).toBe(200)
    expect(await db.kv.has(path)).toBe(true)
  },
)

test('other sites can link to the page, and an unlisted plain proxy gets its scripts but no data', async () => {
  expect((await overHttp1(address, { path: '/', headers: { 'sec-fetch-site': 'cross-site' } })).status).toBe(200)
  const headers = { origin: 'http://ops.test' }
  expect((await overHttp1(address, { path: '/page/main.js', headers })).status).toBe(200)
  expect((await overHttp1(address, { path: '/page/keys?a.js', headers })).status).toBe(403)
})

test.each([overHttp1, overHttp2])('HEAD, OPTIONS and wrong methods are answered by RFC 9110 (%#)', async (ask) => {
  for (const path of ['/', '/livez', '/readyz', '/health', '/version', '/metrics', '/status', '/page/main.js']) {
    const type = (await ask(address, { path })).headers['content-type']
    const head = await ask(address, { path, method: 'HEAD' })
    expect(head, path).toMatchObject({ status: 200, headers: { 'content-type': type }, body: '' })
  }
  for (const [path, method, allow] of [
    ['/livez', 'DELETE', 'GET, HEAD, OPTIONS'],
    ['/v3/kv/put', 'GET', 'POST, OPTIONS'],
    ['/page/keys/change', 'HEAD', 'POST, OPTIONS'],
    ['/backup', 'HEAD', 'GET, OPTIONS'],
    ['/page/look', 'HEAD', 'GET, OPTIONS'],
  ] as const) {
    expect(await ask(address, { path, method })).toMatchObject({ status: 405, headers: { allow } })
    const options = await ask(address, { path, method: 'OPTIONS' })
    expect(options).toMatchObject({ status: 204, headers: { allow } })
    expect(options.headers).not.toHaveProperty('access-control-allow-origin')
  }
})

test('an empty key is a bad request, and an empty prefix is not', async () => {
  for (const [query, status] of Object.entries({ head: 400, value: 400, history: 400, list: 200 })) {
    const path = `/page/keys?query=${query}&key=&start=&limit=1`
    expect(await overHttp1(address, { path }), query).toMatchObject({ status })
  }
  const headers = { 'content-type': 'application/json' }
  for (const action of ['put', 'restore', 'delete', 'revoke']) {
    const body = JSON.stringify({ action, key: '', ifVersion: 1, version: 1, value: '' })
    expect(await overHttp1(address, { path: '/page/keys/change', body, headers }), action).toMatchObject({
      status: 400,
    })
  }
})
