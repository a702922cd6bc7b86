// The callers that may use each administrative route of a secured host. The list below is written by hand, so that a change to the
// table of routes cannot widen access unnoticed.
import { join } from 'node:path'
import { misfitOf, ROUTES, type RouteRule } from '@coppice/protocol/internal/routes'
import { Credentials, openHttp, secureConnect, textOf, type Trust } from '@coppice/runtime'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freeAddress } from '../../kit/index.mjs'

/** From the weakest to the strongest. Each may do what those before it may. */
const CALLERS = ['stranger', 'reader', 'admin', 'replica', 'config'] as const
type Caller = (typeof CALLERS)[number]

/** The routes by the weakest caller that may use them. */
const WEAKEST: Record<Caller, readonly string[]> = {
  stranger: [
    ...['/livez', '/livez/serializable_read', '/readyz', '/readyz/data_corruption', '/readyz/serializable_read'],
    ...['/readyz/linearizable_read', '/readyz/non_learner', '/readyz/current_copy'],
    ...['/door', '/client-ca', '/succession', '/request', '/certificate', '/dial-back', '/join', '/renew'],
  ],
  reader: [
    ...['/status', '/stats', '/summary', '/metrics', '/events', '/history', '/process'],
    ...['/formats', '/liveness', '/clients', '/backup/source', '/groups'],
    ...[
      '/keys',
      '/keys/change',
      '/locks',
      '/sessions',
      '/queues',
      '/queues/jobs',
      '/queues/change',
      '/work',
      '/work/cancel',
      '/work/retry',
    ],
    ...['/', '/page/*', '/page/look', '/page/past', '/page/keys', '/page/keys/change', '/page/locks', '/page/sessions'],
    ...[
      '/page/queues',
      '/page/queues/jobs',
      '/page/queues/change',
      '/page/work',
      '/page/work/cancel',
      '/page/work/retry',
      '/page/do',
    ],
  ],
  admin: ['/tokens', '/backup', '/backup/code', '/groups/host', '/groups/upload', '/groups/restore', '/groups/drop'],
  replica: ['/audit', '/close', '/certificate-names', '/client-trust', '/reissue', '/client-certificate'],
  config: ['/renew-now', '/authority'],
}
/** Only a user-defined state machine has the first three, and only a development cluster allows the last. */
const NOT_ON_THIS_HOST = ['/work', '/work/cancel', '/work/retry', '/page/do']
const NO_SUCH_PATH = 426

const RULES: Readonly<Record<string, RouteRule>> = ROUTES
const host = new Host()
let addresses: { readonly config: string; readonly replica: string }
let shown: Record<Caller, { readonly trust: Trust; readonly token?: string }>

beforeAll(async () => {
  const config = await freeAddress()
  addresses = { config, replica: config.replace(/\d+$/, (port) => String(Number(port) + 10)) }
  const { token } = JSON.parse(await host.start(['init', '--listen', config, '-o', 'json']))
  const reader = await host.coppice(['token', 'create', 'viewer', '--scope', 'read', '--timeout', '60s'])
  expect(await host.coppice(['group', 'create', 'orders', '--timeout', '60s'])).toMatchObject({ code: 0 })
  const serverIn = (id: string) => ({ trust: { credentials: Credentials.open(join(host.dataDir, id))! } })
  const trust = { ca: serverIn('c1').trust.credentials.roots }
  shown = {
    stranger: { trust },
    reader: { trust, token: reader.out.trim() },
    admin: { trust, token },
    replica: serverIn('r1'),
    config: serverIn('c1'),
  }
}, 180_000)
afterAll(() => host.remove())

/** A POST has an invalid body, so that it changes nothing even if it is admitted. */
async function ask(caller: Caller, address: string, path: string, group?: string) {
  const { trust, token } = shown[caller]
  const { method, isStream } = RULES[path]!
  const response = await openHttp(address, path, (at) => secureConnect(at, trust), AbortSignal.timeout(60_000), {
    group,
    question: method === 'POST' ? { unexpected: true } : undefined,
    headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
  })
  const body = isStream === true ? '' : await textOf(response)
  response.destroy()
  const status = response.statusCode!
  return { status, body, isAdmitted: ![401, 403, NO_SUCH_PATH].includes(status) }
}

test('the list has every route once, and only routes for strangers need no credentials', () => {
  expect(Object.values(WEAKEST).flat().sort()).toEqual(Object.keys(ROUTES).sort())
  expect(
    Object.keys(ROUTES)
      .filter((path) => RULES[path]!.for === 'anybody')
      .sort(),
  ).toEqual(WEAKEST.stranger.toSorted())
})

test.each(CALLERS)('the %s may use its own routes and those of weaker callers, and each reply fits', async (caller) => {
  const admitted: string[] = []
  for (const [path, { reply, for: access }] of Object.entries(RULES)) {
    // A config server has nothing that only admins may read.
    const servers = access === 'admins' || access === 'clusterAdmins' ? [addresses.replica] : Object.values(addresses)
    const answers = await Promise.all(servers.map((address) => ask(caller, address, path)))
    if (answers.some(({ isAdmitted }) => isAdmitted)) admitted.push(path)
    for (const { status, body } of answers)
      if (status === 200 && reply !== undefined)
        expect([path, misfitOf(reply, JSON.parse(body))]).toEqual([path, undefined])
  }
  const expected = CALLERS.slice(0, CALLERS.indexOf(caller) + 1).flatMap((each) => WEAKEST[each])
  const isMissing = (path: string): boolean => NOT_ON_THIS_HOST.includes(path) || path.startsWith('/page/work/')
  expect(admitted.sort()).toEqual(expected.filter((path) => !isMissing(path)).sort())
})

test('a config server has no data for admins', async () => {
  for (const path of ['/backup', '/tokens']) expect((await ask('admin', addresses.config, path)).status).toBe(404)
})

test.each([
  ['reader', []],
  ['admin', ['/backup', '/backup/code', '/backup/source', '/tokens']],
] as const)('in another group, the token of the %s opens only %j', async (caller, expected) => {
  const admitted: string[] = []
  for (const path of Object.keys(ROUTES).filter((each) => !WEAKEST.stranger.includes(each)))
    if ((await ask(caller, addresses.replica, path, 'orders')).isAdmitted) admitted.push(path)
  expect(admitted.sort()).toEqual(expected)
})
