// Locks of users behind `etcd grpc-proxy`, which renews leases without their credentials.
import { spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { addRoot, startSecured } from '../../conformance/secured-kit.js'
import { newDataDir } from '../../conformance/tls-kit.js'
import { freeAddress, until } from '../../kit/index.mjs'
import { isInstalled, PATIENCE_MS, stop } from '../../kit/servers.mjs'
import { b64, grpcClient } from '../../oracles/etcd/clients.mjs'
import { etcdctlAt } from '../../oracles/etcd/etcdctl.mjs'
import { ROOT_LOGIN } from '../../oracles/etcd/random-users.mjs'

test.skipIf(!isInstalled('etcd') || !isInstalled('etcdctl'))(
  'locks stay held behind a proxy that has no certificate and several endpoints',
  async () => {
    const cluster = await startSecured()
    const admin = grpcClient(cluster.addresses[0], { tls: cluster.tls, token: cluster.adminToken })
    onTestFinished(() => (admin.close(), cluster.close()))
    await addRoot(admin)
    const [cwd, at] = [newDataDir(), await freeAddress()]
    writeFileSync(join(cwd, 'ca.crt'), cluster.ca.pem)
    const endpoints = cluster.addresses.map((address) => `https://${address}`)
    const flags = [`--endpoints=${endpoints.join()}`, `--listen-addr=${at}`, `--advertise-client-url=${at}`]
    // The proxy of etcd 3.5 takes --cacert only together with --cert.
    const env = { PATH: process.env['PATH'], SSL_CERT_FILE: 'ca.crt' }
    const proxy = spawn('etcd', ['grpc-proxy', 'start', ...flags], { cwd, env, stdio: 'ignore' })
    onTestFinished(() => stop(proxy, 'SIGKILL'))
    const hasRefused = (dir: string) => readFileSync(join(dir, 'audit-denied.log'), 'utf8').includes('"denied"')
    await until('watch of the proxy at each replica', () => cluster.dataDirs.slice(1).every(hasRefused), PATIENCE_MS)

    const holders = [1, 2, 3, 4].map((i) =>
      etcdctlAt([at], `--user=root:${ROOT_LOGIN.password}`).start(['lock', '--ttl=20', `job${i}`]),
    )
    onTestFinished(async () => void (await Promise.all(holders.map((each) => each.stop('SIGKILL')))))
    await until(
      'locks',
      () => holders.every(({ output, errors }) => output !== '' || errors.includes('Error:')),
      PATIENCE_MS,
    )
    expect(holders.filter(({ output }) => output === '').map(({ errors }) => errors)).toEqual([])
    // This lease is never renewed, and expires after any lock that is not renewed either.
    const { ID } = await admin.call('grant', { TTL: 30 })
    const ttl = async () => (await admin.call('timeToLive', { ID })).TTL
    await expect.poll(ttl, { timeout: PATIENCE_MS, interval: 1_000 }).toBe('-1')
    expect(await admin.call('range', { key: b64('job'), range_end: b64('joc') })).toMatchObject({ count: '4' })
  },
)
