// Each kind of caller runs each command against a secured host. The results must agree with the table of access.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { runInProcess } from '../../cli/support/in-process.ts'
import { startSite, wrongFacts, type Site } from './access-site.ts'
import { CALLERS, COMMAND_ROWS, isAllowed, OF_CLUSTER, type CallerName, type Group } from './access-table.ts'

const [USAGE, AUTH] = [2, 7]
const cleanups = new AsyncDisposableStack()
let site: Site
let dir: string

beforeAll(async () => {
  site = await startSite(cleanups)
  dir = join(site.host.dataDir, 'files')
  mkdirSync(join(dir, 'txn'), { recursive: true })
  for (const file of ['txn.json', 'txn/file'])
    writeFileSync(join(dir, file), '{"then":[{"put":"scratch","value":"1"}]}')
}, 180_000)
afterAll(() => cleanups.disposeAsync())

/** A host's directory has the certificate of its config server. The command takes no login of the etcd API. */
const NAMES = (Object.keys(CALLERS) as CallerName[]).filter((name) => !['replica', 'user', 'root'].includes(name))
const CASES: (readonly [CallerName, Group])[] = [
  ...NAMES.map((name) => [name, 'main'] as const),
  ...(['admin', 'operator', 'payroll'] as const).map((name) => [name, 'payroll'] as const),
]

test.each(CASES)(
  'each command allows and tells %j in %s what the table says',
  { timeout: 600_000 },
  async (name, group) => {
    const token = site.tokens[name]
    const way =
      name === 'config' ? ['--data', site.host.dataDir] : ['--config', site.url, ...(token ? ['--token', token] : [])]
    const words = { GROUP: group, DIR: dir, SESSION: String(site.sessions[group]), REPLICA: site.addresses.replica }
    const wrong: string[] = []
    for (const [path, row] of Object.entries(COMMAND_ROWS)) {
      if (group !== 'main' && OF_CLUSTER.test(path)) continue
      const expected = isAllowed(CALLERS[name], group, row)
      if (expected !== false && row.onlyRefused !== undefined) continue
      const args = (row.args?.split(' ') ?? []).map((arg) =>
        arg.replace(/GROUP|DIR|SESSION|REPLICA/, (word) => words[word as 'DIR']),
      )
      const { code, out, err } = await runInProcess([
        ...way,
        '--group',
        group,
        '--timeout',
        '60s',
        ...path.split(' '),
        ...args,
      ])
      // A refused caller may learn first that its arguments do not fit the cluster.
      const isWrong = expected === true ? code === AUTH || code === USAGE : expected === false && code === 0
      const problems = [
        ...(isWrong ? [`exits with ${code}: ${err.trim()}`] : []),
        ...wrongFacts(name, group, row, site.factsIn(out + err, args.join(' '))),
      ]
      wrong.push(...problems.map((problem) => `${path} ${problem}`))
    }
    expect(wrong).toEqual([])
  },
)

test('lease-reads changes no group for an admin of one, and all groups for an admin of all', async () => {
  const turnOff = (token: string) => runInProcess(['--config', site.url, '--token', token, 'lease-reads', 'off'])
  expect(await turnOff(site.tokens.admin!)).toMatchObject({ code: AUTH })
  expect(await site.host.succeed('lease-reads')).toMatch(/main +on\s+payroll +on/)
  const token = await site.host.succeed('token', 'create', 'of-all', '--scope', 'admin', '--all-groups')
  expect(await turnOff(token.trim())).toMatchObject({ code: 0 })
  expect(await site.host.succeed('lease-reads')).toMatch(/main +off\s+payroll +off/)
})
