// etcd's users on hosts of `init` and `join`, with etcd's own programs: its guide, an import, a restore and a fleet.
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { SourceClient } from '../../../packages/etcd-api/src/import/source.ts'
import { UsersResponse } from '../../../packages/etcd-api/src/schema/auth.ts'
import { Empty } from '../../../packages/etcd-api/src/schema/kv.ts'
import { TestCa } from '../../runtime/support/tls-kit.ts'
import { Host } from '../../kit/host.ts'
import { freeAddress, pause, until } from '../../kit/index.mjs'
import { isInstalled, PATIENCE_MS, run, stop } from '../../kit/servers.mjs'
import { b64, grpcClient } from '../../oracles/etcd/clients.mjs'
import { etcdctlAt } from '../../oracles/etcd/etcdctl.mjs'

const USERS = 300
const GO_CLIENTS = 10

const dir = mkdtempSync(join(tmpdir(), 'coppice-logins-'))
afterAll(() => rmSync(dir, { recursive: true }))
let files = 0

function fileWith(text: string): string {
  const path = join(dir, `file-${files++}`)
  writeFileSync(path, text)
  return path
}

async function succeed(host: Host, ...args: string[]): Promise<string> {
  const ran = await host.coppice(args)
  expect(ran).toMatchObject({ code: 0 })
  return ran.out
}

async function startHost(args: string[], stdin = '') {
  const host = new Host()
  onTestFinished(() => host.remove())
  const printed = await host.start([...args, '--listen', await freeAddress(), '-o', 'json'], { stdin })
  return Object.assign(host, { token: JSON.parse(printed).token as string })
}

async function replicasOf(host: Host, count: number): Promise<string[]> {
  const members = async () =>
    (JSON.parse((await host.coppice(['status', '-o', 'json'])).out || '{}').processes ?? [])
      .filter(({ role }: { role: string }) => role === 'primary' || role === 'backup')
      .map(({ address }: { address: string }) => address)
  let found: string[] = []
  await until(`${count} members`, async () => (found = await members()).length === count, PATIENCE_MS)
  return found
}

async function certificateOf(ca: TestCa, name: string): Promise<[cert: string, key: string]> {
  const { chain, key } = await ca.issue(name, { ip: '127.0.0.1' })
  return [fileWith(chain), fileWith(key)]
}

/** Starts an etcd that requires client certificates, and whose tokens expire after a second without use. */
async function startStrictEtcd(ca: TestCa) {
  const [address, peer, [cert, key]] = [
    await freeAddress(),
    `http://${await freeAddress()}`,
    await certificateOf(ca, 'etcd'),
  ]
  const flags = `--data-dir=${join(dir, 'etcd')} --listen-client-urls=https://${address} --advertise-client-urls=https://${address}
    --listen-peer-urls=${peer} --initial-advertise-peer-urls=${peer} --initial-cluster=default=${peer} --bcrypt-cost=4
    --cert-file=${cert} --key-file=${key} --client-cert-auth --trusted-ca-file=${fileWith(ca.pem)} --auth-token-ttl=1`
  const child = spawn('etcd', flags.split(/\s+/), { stdio: 'ignore' })
  onTestFinished(() => stop(child))
  return address
}

describe.skipIf(!isInstalled('etcd') || !isInstalled('etcdctl'))("etcd's users on hosts", () => {
  test("the commands of etcd's guides to authentication work unchanged in the manual's environment", async () => {
    const host = await startHost(['init'])
    const tls = join(dir, 'setup-tls')
    await succeed(host, 'token', 'create', 'setup', '--scope', 'admin', '--expires', '1h', '--certificate', tls)
    const [ETCDCTL_ENDPOINTS] = await replicasOf(host, 1)
    const timeouts = { ETCDCTL_COMMAND_TIMEOUT: '60s', ETCDCTL_DIAL_TIMEOUT: '60s' }
    const anybody = { PATH: process.env['PATH'], ETCDCTL_ENDPOINTS, ETCDCTL_CACERT: join(tls, 'ca.crt'), ...timeouts }
    const operator = { ...anybody, ETCDCTL_CERT: join(tls, 'client.crt'), ETCDCTL_KEY: join(tls, 'client.key') }
    const etcdctl = (line: string, env = operator as typeof anybody) =>
      run('etcdctl', line.split(' '), { env, input: line.includes('--interactive') ? '123\n' : undefined })
    const steps = `user list; user add ann --interactive=false; user add bob --no-password; role add staff; role list
      role grant-permission staff read /foo; role grant-permission staff --prefix=true readwrite /pub/
      role grant-permission staff write /foo/bar; role grant-permission staff readwrite key1 key5; role get staff
      role revoke-permission staff /foo/bar; user grant-role ann staff; user grant-role bob staff; user get ann
      user revoke-role bob staff; user passwd ann --interactive=false; user delete bob; role add old; role delete old
      user add root --interactive=false; auth enable; role get root; user get root --detail; --user root:123 put /foo 1`
    for (const line of steps.split(/[;\n] */)) await etcdctl(line)
    expect(await etcdctl('--user ann --password 123 get /foo')).toBe('/foo\n1\n')
    for (const line of ['get /foo', '--user=ann:123 put /foo/bar 1', '--user=ann:123 user list'])
      await expect(etcdctl(line)).rejects.toThrow('permission denied')
    await expect(etcdctl('user add eve:1', anybody)).rejects.toThrow('user name is empty')
    await expect(etcdctl('--user root:123 auth disable')).rejects.toThrow('stays secured')
  })

  test('a snapshot of etcdctl restores the CAs of users, and a flag that is then given and left out ends them', async () => {
    const ca = await TestCa.create('flagged')
    const [flag, [cert, key]] = [['--etcd-client-ca', fileWith(ca.pem)], await certificateOf(ca, 'root')]
    const etcdctlOf = async (host: Host, ...flags: string[]) =>
      etcdctlAt(await replicasOf(host, 1), `--cacert=${fileWith(await succeed(host, 'certs', 'ca'))}`, ...flags)
    const [host, file] = [await startHost(['init', ...flag]), join(dir, 'snapshot')]
    const admin = await etcdctlOf(host, `--user=any:${host.token}`)
    for (const line of ['user add root --no-password', 'auth enable']) await admin(line.split(' '))
    await admin(['snapshot', 'save', file])
    await host.stop()

    const restored = await startHost(['init', '--restore', file, '--yes'])
    const certified = await etcdctlOf(restored, `--cert=${cert}`, `--key=${key}`)
    expect(await certified(['put', 'a', '1'])).toBe('OK\n')
    for (const flags of [flag, ['--unset', 'etcd-client-ca']]) {
      await restored.stop()
      await restored.start(['run', ...flags, '-o', 'json'])
      await replicasOf(restored, 1)
    }
    await expect(certified(['get', 'a'])).rejects.toThrow(/not trusted|user name is empty/)
  })

  test('an import outlives its token and asks for certificates, which a restored host then requires too', async () => {
    const ca = await TestCa.create('team')
    const [source, caFile, [cert, key]] = [await startStrictEtcd(ca), fileWith(ca.pem), await certificateOf(ca, 'root')]
    const certified = [`--cert=${cert}`, `--key=${key}`]
    for (const line of ['put a 1', 'user add root:top', 'auth enable'])
      await etcdctlAt([source], `--cacert=${caFile}`, ...certified)(line.split(' '))

    const { chain, key: pem } = await ca.issue('root')
    const user = { name: 'root', password: 'top' }
    const client = await SourceClient.connect({ endpoints: [source], tls: { ca: ca.pem, cert: chain, key: pem }, user })
    // Any use of the token would prolong it, so its expiry cannot be awaited.
    await pause(4_000)
    expect(await client.call('Auth/UserList', Empty, UsersResponse, {}).finally(() => client.close())).toMatchObject({
      users: ['root'],
    })

    const host = await startHost(['init'])
    const from = ['--from', `etcds://${source}`, '--from-cacert', caFile, '--from-cert', cert, '--from-key', key]
    const imported = await host.coppice(['import', ...from, '--passwords', fileWith('root:top')])
    expect(imported).toMatchObject({ code: 0, err: expect.stringContaining('certs client-ca --add FILE --require') })
    expect(imported.err).not.toContain('refuses the supplied password')
    await succeed(host, 'certs', 'client-ca', '--add', caFile, '--require')
    await succeed(host, 'backup', join(dir, 'backup'))
    await host.stop()

    const restored = await startHost(['init', '--restore', join(dir, 'backup')])
    const [addresses, trusted] = [await replicasOf(restored, 1), fileWith(await succeed(restored, 'certs', 'ca'))]
    const get = (...flags: string[]) => etcdctlAt(addresses, `--cacert=${trusted}`, ...flags)(['get', 'a'])
    expect(await get(...certified)).toBe('a\n1\n')
    await expect(get('--user=root:top')).rejects.toThrow('client certificate')
    await succeed(restored, 'certs', 'client-ca', '--remove', ca.fingerprint, '--no-require')
    expect(await get('--user=root:top')).toBe('a\n1\n')
    await expect(get(...certified)).rejects.toThrow('not trusted')
  })

  test(
    `${USERS} users with a password each keep their watches through a rolling restart`,
    { timeout: 900_000 },
    async () => {
      const first = await startHost(['init'])
      const hosts = [first]
      for (let i = 0; i < 2; i++) hosts.push(await startHost(['join', '--from', '-'], await succeed(first, 'invite')))
      const addresses = await replicasOf(first, 3)
      const ca = await succeed(first, 'certs', 'ca')
      const tls = { ca: Buffer.from(ca) }
      const admins = addresses.map((address) => grpcClient(address, { tls, token: first.token }))
      onTestFinished(() => admins.forEach((each) => each.close()))
      const manage = async (name: string, request: object, at = 0) =>
        expect(await admins[at % 3]!.call(name, request)).toEqual({ header: expect.anything() })
      await manage('roleAdd', { name: 'agent' })
      await manage('roleGrantPermission', { name: 'agent', perm: { key: b64('config') } })
      const names = Array.from({ length: USERS }, (_, i) => `agent-${i}`)
      await Promise.all(
        names.map(async (name, i) => {
          await manage('userAdd', { name, password: `of ${name}` }, i)
          await manage('userGrantRole', { user: name, role: 'agent' }, i)
        }),
      )

      let isOver = false
      const failures: unknown[] = []
      /** Follows the rules of the Go client: it logs in before each stream, and goes on only after UNAVAILABLE. */
      const startAgent = (name: string, i: number) => {
        const agent = { output: '' }
        // One channel, because its backoff keeps the fleet's TLS handshakes from saturating this process.
        const client = grpcClient(addresses[i % 3], { tls, options: { 'grpc.max_reconnect_backoff_ms': 20_000 } })
        const follow = async () => {
          for (; !isOver; await pause(2_000)) {
            const login = await client.call('authenticate', { name, password: `of ${name}` })
            const { stream } = login.error ? {} : client.watch({ create_request: { key: b64('config') } }, login.token)
            stream?.on('data', ({ events = [] }) => (agent.output = atob(events.at(-1)?.kv.value ?? '')))
            const error = login.error ?? (await new Promise((resolve) => stream!.on('error', resolve)))
            if (error.code !== 14) return void failures.push(error)
          }
        }
        void follow().finally(() => client.close())
        return agent
      }
      const caFile = fileWith(ca)
      const ofGo = names
        .slice(0, GO_CLIENTS)
        .map((name) =>
          etcdctlAt(addresses, `--cacert=${caFile}`, `--user=${name}:of ${name}`).start(['watch', 'config']),
        )
      onTestFinished(async () => {
        isOver = true
        await Promise.all(ofGo.map((each) => each.stop()))
      })
      const reaches = async (agents: { output: string }[], value: string) => {
        const waiting = async () => {
          await admins[0]!.call('put', { key: b64('config'), value: b64(value) })
          failures.push(...ofGo.filter(({ hasExited }) => hasExited).map(({ errors }) => errors))
          return failures.length > 0 ? 0 : agents.filter(({ output }) => !output.includes(value)).length
        }
        await expect.poll(waiting, { timeout: 300_000, interval: 2_000 }).toBe(0)
        expect(failures).toEqual([])
      }
      await reaches(ofGo, 'first')
      const agents = [...ofGo, ...names.slice(GO_CLIENTS).map(startAgent)]
      await reaches(agents, 'before')
      for (const host of hosts) {
        await host.stop()
        await host.start(['run', '-o', 'json'])
        await replicasOf(host, 3)
      }
      await reaches(agents, 'after')
    },
  )
})
