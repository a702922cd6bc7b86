// The commands around etcd's users: the import, etcdctl, the audit log, backups, and reissued certificates.
import { readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { startEmbedded } from '@coppice/embedded'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../kit/command.mjs'
import { TestCa } from '../../runtime/support/tls-kit.ts'
import { Host } from '../../kit/host.ts'
import { isInstalled, startEtcd } from '../../kit/servers.mjs'
import { etcdctlAt } from '../../oracles/etcd/etcdctl.mjs'

const DAY_MS = 86_400_000
const dev = Host.dev()
const pathOf = (name: string): string => join(dirname(dev.dataDir), name)
const json = async (...args: string[]) => JSON.parse(await dev.succeed(...args, '-o', 'json'))

function fileWith(name: string, text: string): string {
  writeFileSync(pathOf(name), text)
  return pathOf(name)
}

/** Returns a function that makes an etcdctl with the given flags. */
async function startSecured(cluster: Host, ...args: string[]) {
  await cluster.start(['--replicas', '1', '--spares', '0', '--config-servers', '1', ...args])
  await cluster.succeed('secure')
  await cluster.succeed('secure', '--enforce', '--force')
  const { address, pid } = cluster.clusterJson.replicas[0]!
  const ca = fileWith(`ca-${pid}.crt`, await cluster.succeed('certs', 'ca'))
  return (...flags: string[]) => etcdctlAt([address], `--cacert=${ca}`, ...flags)
}

describe.skipIf(!isInstalled('etcd') || !isInstalled('etcdctl'))('users of a secured cluster', () => {
  let etcdctl: Awaited<ReturnType<typeof startSecured>>
  /** The flags for a certificate of the user dns, which expires tomorrow. */
  let certified: string[]

  beforeAll(async () => {
    const ca = await TestCa.create('users')
    const { key, chain } = await ca.issue('dns', { fromMs: Date.now() - 90 * DAY_MS, toMs: Date.now() + DAY_MS })
    certified = [`--cert=${fileWith('dns.crt', chain)}`, `--key=${fileWith('dns.key', key)}`]
    etcdctl = await startSecured(dev, '--etcd-client-ca', fileWith('users.crt', ca.pem))
  }, 300_000)
  afterAll(() => dev.remove())

  test('the import copies users and roles, takes passwords from a file, and lists who has none', async () => {
    const source = await startEtcd()
    onTestFinished(source.close)
    const old = (line: string) => etcdctlAt(source.addresses)(line.split(' '))
    const lease = (await old('lease grant 600')).split(' ')[1]!
    const setup = `put app/a 1 --lease ${lease}; role add app; role grant-permission app readwrite app/ --prefix
      user add root:top; user grant-role root root; user add shop:old; user grant-role shop app
      user add dns --no-password; user grant-role dns app; auth enable`
    for (const line of setup.split(/[;\n] */)) await old(line)
    const load = (passwords: string) =>
      dev.coppice([
        'import',
        '--from',
        `etcd://root@${source.addresses[0]}`,
        '--from-password-file',
        fileWith('root-password', 'top\r\n'),
        '--passwords',
        fileWith('passwords', passwords),
      ])
    const open = await startEmbedded({ listen: true })
    onTestFinished(() => open.close())
    const intoOpen = ['--config', open.url, 'import', '--from', `etcd://root:top@${source.addresses[0]}`]
    const copy = await open.connect()
    expect(await runCommand(intoOpen)).toMatchObject({ code: 4, err: expect.stringContaining('--allow-open') })
    expect(await copy.kv.has('app/a')).toBe(false)
    expect(await runCommand([...intoOpen, '--allow-open'])).toMatchObject({ code: 0 })
    expect(await copy.kv.has('app/a')).toBe(true)
    expect(await load('just-a-secret')).toMatchObject({ code: 2, err: expect.not.stringContaining('just-a-secret') })
    expect(await load('shpo:x')).toMatchObject({ code: 2, err: expect.stringContaining('no user "shpo"') })
    expect(await load('\ufeff# ours\r\nshop:a: b \r\n\r\n')).toMatchObject({
      code: 0,
      err: expect.stringMatching(/No password was supplied for "dns".*etcd refuses the supplied password of "shop"/s),
    })
    const shop = etcdctl('--user=shop:a: b ')
    expect(await shop(['lease', 'keep-alive', '--once', lease])).toContain('TTL(600)')
    await expect(shop(['get', 'other'])).rejects.toThrow('permission denied')
    expect(await etcdctl(...certified)(['get', 'app/a'])).toBe('app/a\n1\n')
    await expect(etcdctl('--user=dns:x')(['get', 'app/a'])).rejects.toThrow('authentication failed')
    expect(await etcdctl('--user=root:top')(['role', 'get', 'app'])).toBe(await old('--user=root:top role get app'))
  })

  test('changes and refusals are audited once each, and authentication cannot be disabled', async () => {
    const root = etcdctl('--user=root:top')
    await root(['user', 'add', 'late:unlogged'])
    await expect(etcdctl('--user=late:unlogged')(['user', 'grant-role', 'late', 'root'])).rejects.toThrow('denied')
    await expect(root(['auth', 'disable'])).rejects.toThrow('stays secured')
    const log = await dev.succeed('audit', '-o', 'json')
    expect(log).not.toContain('unlogged')
    const entries = log
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line))
    expect(entries.filter(({ action, details }) => details?.user === 'late' || action === 'role.add')).toMatchObject([
      { action: 'role.add', outcome: 'ok', actor: { kind: 'server' } },
      { action: 'user.add', outcome: 'ok', actor: { kind: 'user', name: 'root' } },
      { action: 'user.grant-role', outcome: 'denied', actor: { kind: 'user', name: 'late' } },
    ])
  })

  test('only the role root moves the leader', async () => {
    const root = etcdctl('--user=root:top')
    const move = ['move-leader', (await root(['member', 'list'])).split(',')[0]!]
    await expect(etcdctl(...certified)(move)).rejects.toThrow('permission denied')
    await expect(etcdctl('--user=shop:a: b ')(move)).rejects.toThrow('permission denied')
    expect(await root(move)).toContain('Leadership transferred')
  })

  test('doctor names a client certificate that expires soon', async () => {
    expect((await dev.coppice(['doctor'])).out).toContain('the client certificate of "user dns" is valid only until')
  })

  test('a reissued certificate keeps the leases of its token, and can extend the token', async () => {
    const withFiles = ({ certFile, keyFile }: Record<string, string>) =>
      etcdctl(`--cert=${certFile}`, `--key=${keyFile}`)
    const first = await json(
      'token',
      'create',
      'api',
      '--scope',
      'lock',
      '--expires',
      '1d',
      '--certificate',
      pathOf('1'),
    )
    const lease = (await withFiles(first)(['lease', 'grant', '600'])).split(' ')[1]!
    const second = await json('token', 'rotate', 'api', '--expires', '365d', '--certificate', pathOf('2'))
    expect(second.expiresInMs).toBeGreaterThan(364 * DAY_MS)
    for (const files of [first, second])
      expect(await withFiles(files)(['lease', 'keep-alive', '--once', lease])).toContain('TTL(600)')
  })

  test('only the role root saves a snapshot, which restores the users and holds no password', async () => {
    const file = pathOf('snapshot')
    await expect(etcdctl(...certified)(['snapshot', 'save', file])).rejects.toThrow('permission denied')
    await etcdctl('--user=root:top')(['user', 'grant-role', 'dns', 'root'])
    await etcdctl(...certified)(['snapshot', 'save', file])
    expect(readFileSync(file).includes('unlogged')).toBe(false)
    const restored = Host.dev()
    onTestFinished(() => restored.remove())
    const shop = (await startSecured(restored, '--restore', file))('--user=shop:a: b ')
    expect(await shop(['put', 'app/b', '2'])).toBe('OK\n')
    await expect(shop(['get', 'other'])).rejects.toThrow('permission denied')
  })
})
