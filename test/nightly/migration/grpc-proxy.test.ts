// Locks of users behind `etcd grpc-proxy`, which renews leases without their credentials.
import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { startSecured } from '../../conformance/secured-kit.js'
import { newDataDir } from '../../conformance/tls-kit.js'
import { freeAddress, until } from '../../kit/index.mjs'
import { isInstalled, PATIENCE_MS, stop } from '../../kit/servers.mjs'
import { b64, grpcClient } from '../../oracles/etcd/clients.mjs'
import { etcdctlAt } from '../../oracles/etcd/etcdctl.mjs'

test.skipIf(!isInstalled('etcd') || !isInstalled('etcdctl'))(
  'locks stay held behind a proxy that has no certificate and several endpoints',
  async () => {
    const cluster = await startSecured()
    const admin = grpcClient(cluster.addresses[0], { tls: cluster.tls, token: cluster.adminToken })
    onTestFinished(() => (admin.close(), cluster.close()))
    await admin.call('userAdd', { name: 'root', password: 'top' })
    await admin.call('authEnable', {})
    const [cwd, at] = [newDataDir(), await freeAddress()]
    writeFileSync(join(cwd, 'ca.crt'), cluster.ca.pem)
    const flags = [`--endpoints=${cluster.addresses.join()}`, `--listen-addr=${at}`, `--advertise-client-url=${at}`]
    const proxy = spawn('etcd', ['grpc-proxy', 'start', ...flags, '--cacert=ca.crt'], { cwd, stdio: 'ignore' })
    onTestFinished(() => stop(proxy, 'SIGKILL'))

    const holders = [1, 2, 3, 4, 5, 6].map((i) =>
      etcdctlAt([at], '--user=root:top').start(['lock', '--ttl=10', `job${i}`]),
    )
    onTestFinished(async () => void (await Promise.all(holders.map((each) => each.stop('SIGKILL')))))
    await until('the locks', () => holders.every(({ output }) => output !== ''), PATIENCE_MS)
    // This lease is never renewed, and expires after any lock that is not renewed either.
    const { ID } = await admin.call('grant', { TTL: 20 })
    const ttl = async () => (await admin.call('timeToLive', { ID })).TTL
    await expect.poll(ttl, { timeout: PATIENCE_MS, interval: 1_000 }).toBe('-1')
    expect(await admin.call('range', { key: b64('job'), range_end: b64('joc') })).toMatchObject({ count: '6' })
  },
)
