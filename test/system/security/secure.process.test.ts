// `coppice secure` on a cluster that runs, and whose data the first release wrote: its clients
// go on, first as they came, then with TLS and a token, and in the end nobody else does.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, type Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { runNode } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { unpackPackages } from '../../released/archive.mjs'
import { Load } from '../support/load.ts'

const scratch = mkdtempSync(join(tmpdir(), 'coppice-secure-'))
const dataDir = join(scratch, 'data')
const dev = Host.dev(dataDir)
const open: Db[] = []
let line: { url: string; token: string }

beforeAll(async () => {
  const command = join(unpackPackages(scratch, '0.1.0'), '@coppice/cli/bin/coppice.js')
  const released = Host.dev(dataDir, command)
  await released.start(['--spares', '0'])
  const put = [
    command,
    '--config',
    released.url.replace('coppice://', ''),
    'kv',
    'put',
    'before',
    'the release',
    '--timeout',
    '60s',
  ]
  const result = await runNode(put)
  await released.stop()
  expect(result).toMatchObject({ code: 0 })
  await dev.start()
}, 180_000)
afterAll(async () => {
  await Promise.all(open.map((db) => db.close()))
  await dev.stop()
  rmSync(scratch, { recursive: true, force: true })
})

async function client(url: string, token?: string): Promise<Db> {
  const db = await connect(url, { timeout: '60s', ...(token === undefined ? {} : { token }) })
  open.push(db)
  return db
}

const plainUrl = (): string => `coppice://${dev.clusterJson.configServers.map(({ address }) => address).join()}`

test('enforcing authentication is refused before the servers have certificates', async () => {
  expect(await dev.coppice(['secure', '--enforce'])).toMatchObject({
    code: 4,
    err: expect.stringMatching(/run "coppice secure .*--data .*" without --enforce first/),
  })
})

test('securing a cluster under load fails no call, and afterwards only clients with tokens are served', async () => {
  const before = await client(plainUrl())
  const load = new Load(before, 'secure', 8, [])
  await load.moreWrites()

  const { code, out, err } = await dev.coppice(['secure', '-o', 'json'])
  expect({ code, err: err.replace(/^\w+ now accepts TLS\n/gm, '') }).toEqual({ code: 0, err: '' })
  line = JSON.parse(out) as typeof line
  await load.moreWrites()

  // Whoever came before is still there, and would be refused.
  expect(await dev.coppice(['secure', '--enforce'])).toMatchObject({
    code: 4,
    err: expect.stringMatching(/locked out: \d+ client connections/),
  })
  await load.finish()
  await before.close()

  const after = await client(line.url, line.token)
  const second = new Load(after, 'closed', 8, [])
  await second.moreWrites()
  // Servers notice a little later that the first client has gone.
  await until('nobody who would be locked out', async () => (await dev.coppice(['secure', '--enforce'])).code === 0)
  await second.moreWrites()
  await second.finish()
  await expect(connect(plainUrl(), { timeout: '10s' })).rejects.toThrow('TLS only')
})

test('a second secure changes nothing', async () => {
  const { code, out } = await dev.coppice(['secure', '-o', 'json'])
  expect({ code, ...(JSON.parse(out) as object) }).toEqual({ code: 0, url: line.url, token: null, silent: [] })
  const db = await client(line.url, line.token)
  expect(await db.kv.get('before')).toBe('the release')
})
