// A secured host on which the machines of two groups share a process.
import { fileURLToPath } from 'node:url'
import { parseClusterUrl } from '@coppice/protocol'
import { askHttp, secureConnect } from '@coppice/runtime'
import { connect, type Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { freeAddress } from '../../kit/index.mjs'
import { allGone } from '../../kit/processes.mjs'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const SUPPORT = new URL('../support/', import.meta.url)
const { small } = (await import(/* @vite-ignore */ new URL('small-machine.mjs', SUPPORT).href)) as Any

let host: Host
let url: string
let writer: string
let dbs: Db[] = []

async function succeed(...args: string[]): Promise<string> {
  const ran = await host.coppice([...args, '--timeout', '100s'])
  expect(ran.code, ran.err).toBe(0)
  return ran.out
}
const newToken = async (scope: string): Promise<string> =>
  JSON.parse(await succeed('token', 'create', '--scope', scope, '--all-groups', '-o', 'json')).token

beforeAll(async () => {
  host = new Host({ env: { COPPICE_MACHINE_ISOLATION: 'shared' } })
  const init = ['init', '--listen', await freeAddress(), '--machines', fileURLToPath(SUPPORT), '-o', 'json']
  url = JSON.parse(await host.start(init)).url
  for (const group of ['a', 'b'])
    await succeed('group', 'create', group, '--machine', 'small-machine.mjs', '--members', '1')
  writer = await newToken('read,write')
  dbs = await Promise.all(['a', 'b'].map((group) => connect(url, { group, token: writer, timeout: '100s' })))
})
afterAll(async () => {
  await Promise.all(dbs.map((db) => db.close()))
  await host?.remove()
})

test("the dashboard changes pending work as far as the viewer's token allows", async () => {
  const id = await (dbs[0]!.machine(small) as Any).plan()
  const { configServers, ca } = parseClusterUrl(url)
  const cancel = (token: string, headers = {}) =>
    askHttp(configServers[0]!, `/page/work/cancel?group=a&id=${id}`, (at) => secureConnect(at, { ca: ca! }), {
      question: {},
      headers: { authorization: `Bearer ${token}`, ...headers },
      withinMs: 100_000,
    })
  expect(await cancel(await newToken('read'))).toEqual({ status: 403, body: expect.stringContaining('scope write') })
  expect(await cancel('')).toMatchObject({ status: 401 })
  expect(await cancel(writer, { origin: 'https://example.com' })).toMatchObject({ status: 403 })
  expect(await small.pendingWork(dbs[0])).toMatchObject([{ id }])
  expect(await cancel(writer)).toEqual({ status: 200, body: `${id} was cancelled\n` })
  expect(await cancel(writer)).toMatchObject({ status: 409 })
  expect(await small.pendingWork(dbs[0])).toEqual([])
})

test('groups that share a process keep their own states when one of them ends it or is removed', async () => {
  const [a, b] = dbs.map((db) => db.machine(small) as Any)
  expect([await a.count(), await a.count(), await b.count()]).toEqual([1, 2, 1])
  // Each group has its own instance of the module.
  expect([await a.runs(), await b.runs()]).toEqual([1, 1])
  for (const [name, code] of Object.entries({ loop: 'TIME_LIMIT', crash: 'MEMORY_LIMIT' })) {
    const pid = await a.pid()
    expect(await b.pid()).toBe(pid)
    await Promise.all([expect(a[name]()).rejects.toMatchObject({ code }), b.count()])
    await allGone([pid])
  }
  expect([await a.count(), await b.count()]).toEqual([3, 4])
  await succeed('group', 'rm', 'a', '--yes')
  expect(await b.count()).toBe(5)
  const pid = await b.pid()
  await succeed('group', 'rm', 'b', '--yes')
  await allGone([pid])
})
