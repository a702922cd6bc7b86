// The parts of the etcd API that need a replica's own process: its settings, its graceful stop, and its memory.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:http2'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { b64, grpcClient } from '../../oracles/etcd/clients.mjs'
import { etcdctlAt } from '../../oracles/etcd/etcdctl.mjs'
import { freeAddress } from '../../kit/index.mjs'
import { isInstalled, run, startCoppice, startEtcd, stop } from '../../kit/servers.mjs'

const dev = Host.dev()
let address: string
beforeAll(async () => {
  await dev.start(['--replicas', '1', '--spares', '0', '--config-servers', '1'], {
    env: { COPPICE_ETCD_VERSION: '3.4.40' },
  })
  address = dev.clusterJson.replicas[0]!.address
})
afterAll(() => dev.remove())

test('a replica reports the etcd version that its operator has set', async () => {
  const client = grpcClient(address)
  onTestFinished(client.close)
  expect(await (await fetch(`http://${address}/version`)).json()).toEqual({
    etcdserver: '3.4.40',
    etcdcluster: '3.4.0',
    storage: '3.4.0',
  })
  expect(await client.call('status', {})).toMatchObject({ version: '3.4.40' })
})

test('etcdctl check datascale passes, and scrapers get the memory only once', async ({ skip }) => {
  skip(!isInstalled('etcdctl'), 'etcdctl is not installed')
  const { addresses, close } = await startCoppice()
  onTestFinished(close)
  expect(await etcdctlAt(addresses)(['check', 'datascale', '--auto-compact', '--auto-defrag'])).toContain('PASS')
  const scraped = await (await fetch(`http://${addresses[0]}/metrics`)).text()
  expect(scraped.match(/^process_resident_memory_bytes./gm)).toEqual(['process_resident_memory_bytes{'])
})

test("import of etcd's snapshot prints commands that work, and names the users and roles that it leaves", async ({
  skip,
}) => {
  skip(!isInstalled('etcd') || !isInstalled('etcdctl'), 'etcd is not installed')
  const source = await startEtcd()
  onTestFinished(source.close)
  const cwd = dirname(dev.dataDir)
  const file = join(cwd, "monday's snapshot.db")
  for (const args of [
    ['put', 'moved', 'yes'],
    ['user', 'add', 'shop:secret'],
    ['role', 'add', 'reader'],
    ['snapshot', 'save', file],
  ])
    await etcdctlAt(source.addresses)(args)
  const { code, err } = await dev.coppice(['import', '--from', file])
  expect(code).toBe(2)
  const [client, peer] = [await freeAddress(), await freeAddress()]
  const [restore, serve, wait, load] = err
    .replaceAll('127.0.0.1:23790', client)
    .replace('127.0.0.1:23800', peer)
    .match(/(?<=^ {2}).*/gm)!
  const etcd = spawn('sh', ['-c', `${restore} && exec ${serve!.replace(/&$/, '')}`], {
    cwd,
    env: { PATH: process.env['PATH'] },
    stdio: 'ignore',
  })
  onTestFinished(() => stop(etcd))
  await run('sh', ['-c', wait!])
  expect(await dev.coppice(load!.split(' ').slice(1))).toMatchObject({
    code: 0,
    out: expect.stringContaining('imported 1 keys'),
    err: expect.stringContaining('Not copied: the users "shop"; the roles "reader".'),
  })
})

test('a replica that stops sends GOAWAY, answers the calls that it has accepted, and ends its streams', async () => {
  const client = grpcClient(address)
  const session = connect(`http://${address}`)
  onTestFinished(() => (client.close(), session.destroy()))
  const { responses } = client.watch({ create_request: { key: b64('other') } })
  await expect.poll(() => responses.length).toBe(1)
  // The put is accepted before the stop, and is complete only after the GOAWAY.
  const put = session.request({
    ':method': 'POST',
    ':path': '/etcdserverpb.KV/Put',
    'content-type': 'application/grpc',
  })
  await new Promise((resolve) => put.write(Uint8Array.of(0, 0, 0, 0, 3), resolve))
  const stopped = dev.stop()
  expect((await once(session, 'goaway'))[0]).toBe(0)
  const [trailers] = await once(put.end(Uint8Array.of(10, 1, 97)).resume(), 'trailers')
  expect(trailers['grpc-status']).toBe('0')
  await expect.poll(() => responses[1]).toEqual({ error: { code: 14, message: 'etcdserver: server stopped' } })
  expect(await stopped).toMatchObject({ code: 0 })
})

test('no flood makes an anonymous HTTP/2 connection hold more than 256 KiB, in a heap of 64 MiB', async () => {
  const script = fileURLToPath(new URL('../support/http2-floods.mjs', import.meta.url))
  const held = JSON.parse(await run(process.execPath, ['--max-old-space-size=64', '--expose-gc', script]))
  expect(Object.keys(held)).toHaveLength(9)
  expect(Object.entries<number>(held).filter(([, bytes]) => bytes > 256 * 1024)).toEqual([])
})
