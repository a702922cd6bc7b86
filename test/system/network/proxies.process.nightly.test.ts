// Real proxies in front of a secured cluster, with the configurations of the manual.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { get } from 'node:https'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { connect } from '@coppice/vkv'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { overHttp1, overHttp2 } from '../../runtime/support/http-kit.ts'
import { TestCa } from '../../runtime/support/tls-kit.ts'
import { supervise } from '../../kit/command.mjs'
import { freeAddress, pause, until } from '../../kit/index.mjs'
import { etcdctlAt } from '../../oracles/etcd/etcdctl.mjs'
import { startCoppice } from '../../kit/servers.mjs'
import { findTool } from '../support/tools.ts'

const PAGE = readFileSync(new URL('../../../docs/operating/network.md', import.meta.url), 'utf8')
const NAME = 'coppice.example.com'
const NGINX_DIRS = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path .;`).join(' ')

/** `file` completes the manual's block, so that the proxy listens only at `at` and writes only to its directory. */
const PROXIES = [
  {
    name: 'haproxy',
    args: ['-db', '-n', '200', '-f', 'haproxy.conf'],
    file: (block: string, at: string) => block.replace(':443', at),
  },
  {
    name: 'nginx',
    args: ['-p', '.', '-e', 'stderr', '-c', 'nginx.conf'],
    file: (block: string, at: string) =>
      `daemon off; master_process off; pid nginx.pid; events {} http { access_log off; ${NGINX_DIRS}\n${block.replace('listen 443', `listen ${at}`)} }`,
  },
  {
    name: 'caddy',
    args: ['run', '--adapter', 'caddyfile', '--config', 'caddy.conf'],
    file: (block: string, at: string) =>
      `{\nadmin off\nauto_https off\n}\n${block.replace(':443 {', `:${at.split(':')[1]} {\nbind 127.0.0.1`)}`,
  },
]

let cluster: Awaited<ReturnType<typeof startCoppice>>
let token: string
let ca: string
beforeAll(async () => {
  cluster = await startCoppice({ tls: true })
  await cluster.command(.../^coppice (certs names --add \S+)/m.exec(PAGE)![1]!.split(' '))
  token = (await cluster.command('token', 'create', '--scope', 'read,write')).trim()
  const { key, chain, roots } = await (await TestCa.create()).issue('proxy', { ip: '127.0.0.1' })
  ca = roots
  writeFileSync(join(cluster.dir, 'proxy.pem'), `${chain}\n${key}`)
  writeFileSync(join(cluster.dir, 'proxy-ca.pem'), roots)
  writeFileSync(join(cluster.dir, 'coppice-ca.pem'), await cluster.command('certs', 'ca'))
}, 300_000)
afterAll(() => cluster.close())

/** Runs a program until the test ends. A failed test shows its log. */
function launch(name: string, args: readonly string[]): void {
  const child = spawn(findTool(name)!, args, { cwd: cluster.dir, env: { HOME: cluster.dir } })
  const ended = supervise(child)
  let log = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (log += text))
  onTestFinished(async ({ task }) => {
    child.kill('SIGKILL')
    await ended
    if (task.result?.state === 'fail') process.stdout.write(log.slice(-3_000))
  })
}

/** Makes the dashboard's requests as a browser does under the proxy's name, up to the first state of the cluster. */
async function expectDashboard(at: string): Promise<void> {
  const headers = { host: NAME, origin: `https://${NAME}`, authorization: `Basic ${btoa(`any:${token}`)}` }
  for (const path of ['/', '/page/main.js'])
    expect(await overHttp1(at, { path, headers }, { ca })).toMatchObject({ status: 200 })
  const [response] = await once(
    get(`https://${at}/page/look`, { headers, ca, servername: '', agent: false }),
    'response',
  )
  let state = ''
  for await (state of createInterface({ input: response })) if (state.startsWith('data:')) break
  response.destroy()
  expect(state).toContain('"r3"')
}

test.for(PROXIES)(
  '$name carries every kind of client through a rolling restart',
  { timeout: 300_000 },
  async ({ name, args, file }, { skip }) => {
    skip(findTool(name) === undefined || findTool('etcdctl') === undefined)
    const at = await freeAddress()
    const block = file(PAGE.split(`\`\`\`${name}\n`)[1]!.split('```')[0]!, at)
    const config = block
      .replaceAll('/etc/ssl', cluster.dir)
      .replaceAll(/10\.0\.0\.(\d):7111/g, (_, n) => cluster.addresses[n - 1])
    writeFileSync(join(cluster.dir, `${name}.conf`), config)
    launch(name, args)
    const untilReady = () =>
      until('the proxy', async () => (await overHttp1(at, { path: '/readyz' }, { ca })).status === 200)
    await untilReady()

    const db = await connect(`coppice+wss://${at}`, { ca, token, timeout: '60s' })
    onTestFinished(() => db.close())
    const etcdctl = etcdctlAt([`https://${at}`], `--cacert=${join(cluster.dir, 'proxy-ca.pem')}`, `--user=any:${token}`)
    const key = `${name}/count`
    const { revision } = JSON.parse(await etcdctl(['put', key, '0', '-w', 'json'])).header
    const watch = etcdctl.start(['watch', key, `--rev=${revision}`])
    onTestFinished(() => watch.stop())
    let count = 0
    const expectAllClients = async () => {
      const events = Array.from({ length: count + 1 }, (_, i) => `PUT\n${key}\n${i}\n`).join('')
      await expect.poll(() => watch.output, { timeout: 60_000 }).toBe(events)
      const body = JSON.stringify({ key: btoa(key) })
      for (const ask of [overHttp1, overHttp2]) {
        const range = (authorization: string) =>
          ask(at, { path: '/v3/kv/range', body, headers: { authorization } }, { ca })
        expect(await range('wrong')).toMatchObject({ status: 401 })
        expect((await range(token)).body).toContain(`"value":"${btoa(String(count))}"`)
      }
      await expectDashboard(at)
    }
    await expectAllClients()

    let isRestarting = true
    const write = async () => {
      while (isRestarting) await db.kv.put(key, String(++count)).then(() => pause(100))
    }
    await Promise.all([cluster.command('restart').finally(() => (isRestarting = false)), write()])
    await untilReady()
    await etcdctl(['put', key, String(++count)])
    await expectAllClients()
  },
)

test("etcd's grpc-proxy accepts a client certificate of the cluster", async ({ skip }) => {
  skip(findTool('etcd') === undefined || findTool('etcdctl') === undefined)
  const at = await freeAddress()
  const { caFile, certFile, keyFile } = cluster.certificate
  const addresses = [`--endpoints=${cluster.addresses.join()}`, `--listen-addr=${at}`, `--advertise-client-url=${at}`]
  launch('etcd', ['grpc-proxy', 'start', ...addresses, `--cacert=${caFile}`, `--cert=${certFile}`, `--key=${keyFile}`])
  expect(await etcdctlAt([at])(['put', 'proxied', 'yes'])).toBe('OK\n')
})
