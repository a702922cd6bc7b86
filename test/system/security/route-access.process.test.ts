// Each kind of caller asks each HTTP route of a secured host, in each group. The answers must agree with the table of access.
import { once } from 'node:events'
import { Agent, request, type IncomingMessage } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { misfitOf, ROUTES, type RouteRule } from '@coppice/protocol/internal/routes'
import { secureConnect } from '@coppice/runtime'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { startSite, wrongFacts, type Site } from './access-site.ts'
import { CALLERS, GROUPS, isAllowed, mayKnow, ROUTE_ROWS, type CallerName, type Group } from './access-table.ts'

const NO_SUCH_PATH = 426
const RULES: Readonly<Record<string, RouteRule>> = ROUTES
const NAMES = Object.keys(CALLERS) as CallerName[]
const cleanups = new AsyncDisposableStack()
let site: Site

beforeAll(async () => void (site = await startSite(cleanups)), 180_000)
afterAll(() => cleanups.disposeAsync())

/** Each caller keeps its connections, because handshakes would take most of the test's time. */
const agents = new Map<CallerName, Agent>()
function agentOf(name: CallerName): Agent {
  const agent = cleanups.adopt(new Agent({ keepAlive: true }), (each) => each.destroy())
  agent.createConnection = ({ port }, done) => {
    secureConnect(`127.0.0.1:${port}`, site.trustOf(name)).then(
      (socket) => done!(null, socket),
      (error: Error) => done!(error, undefined as never),
    )
    return undefined
  }
  return agent
}

async function ask(name: CallerName, address: string, path: string, group: Group) {
  const token = site.tokens[name]
  const key = Buffer.from(`${group}-key`).toString('hex')
  const query = ROUTE_ROWS[path]!.query?.replaceAll('GROUP', group).replace('KEY', key) ?? ''
  const { method = 'GET' } = RULES[path]!
  // Without a group, /metrics covers all.
  const asked = request(`http://${address}${path}?${group === 'main' ? '' : `group=${group}&`}${query}`, {
    agent: agents.getOrInsertComputed(name, agentOf),
    method,
    headers: { 'content-type': 'application/json', ...(token !== undefined && { authorization: `Bearer ${token}` }) },
  }).end(method === 'POST' ? '{"unexpected":true}' : undefined)
  const [response] = (await once(asked, 'response')) as [IncomingMessage]
  const status = response.statusCode!
  let body = ''
  if (response.headers['content-type'] !== 'text/event-stream') body = (await buffer(response)).toString()
  else for await (const part of response) if (/data: .*\n\n/.test((body += part))) break
  return { status, body, facts: site.factsIn(body, query) }
}

test.each(NAMES)('each route admits and tells %j what the table says', async (name) => {
  const wrong: string[] = []
  for (const group of GROUPS)
    for (const [path, row] of Object.entries(ROUTE_ROWS)) {
      const { reply, for: access } = RULES[path]!
      // A config server has nothing that only admins may read.
      const servers = /admins/i.test(access) ? [site.addresses.replica] : Object.values(site.addresses)
      const answers = await Promise.all(servers.map((address) => ask(name, address, path, group)))
      const served = answers.filter(({ status }) => status !== NO_SUCH_PATH)
      const isAdmitted = served.some(({ status }) => status !== 401 && status !== 403)
      const expected = isAllowed(CALLERS[name], group, row) ?? isAdmitted
      // Only the first group of a process has the routes about the whole process.
      const mayBeAbsent = row.absent !== undefined || (group !== 'main' && served.length === 0)
      const problems = [
        ...(isAdmitted === expected || (expected && mayBeAbsent)
          ? []
          : [`answers ${answers.map(({ status }) => status)}`]),
        ...wrongFacts(
          name,
          group,
          row,
          answers.flatMap(({ facts }) => facts),
        ),
        ...answers.flatMap(({ status, body }) => (status === 200 && reply && misfitOf(reply, JSON.parse(body))) || []),
      ]
      wrong.push(...problems.map((problem) => `${path} in ${group} ${problem}`))
    }
  expect(wrong).toEqual([])
})

test.each(NAMES.filter((name) => isAllowed(CALLERS[name], 'main', ROUTE_ROWS['/metrics']!)))(
  'the metrics name the queues and quotas of every group that %j may know',
  async (name) => {
    const { facts } = await ask(name, site.addresses.replica, '/metrics', 'main')
    expect(facts.map(({ group }) => group)).toEqual(GROUPS.filter((group) => mayKnow(CALLERS[name], group, 'names')))
  },
)

test('a config server has no data for admins', async () => {
  for (const path of ['/backup', '/tokens'])
    expect((await ask('operator', site.addresses.config, path, 'main')).status).toBe(404)
})
