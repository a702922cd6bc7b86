// etcd's gRPC API on a secured cluster: client certificates that stand for tokens, passwords, and snapshots.
import { createPublicKey } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { certificateToken } from '@coppice/runtime'
import { connect } from '@coppice/vkv'
import grpc from '@grpc/grpc-js'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { b64, grpcClient } from '../../scripts/etcd/clients.mjs'
import { startCoppice } from '../../scripts/etcd/dev-cluster.mjs'
import { etcdctlAt } from '../../scripts/etcd/etcdctl.mjs'
import { isInstalled } from '../../scripts/etcd/servers.mjs'
import { Dev } from './support/dev.js'

let cluster: Awaited<ReturnType<typeof startCoppice>>
beforeAll(async () => void (cluster = await startCoppice({ tls: true })), 300_000)
afterAll(() => cluster.close())

const createToken = async (...args: string[]) =>
  JSON.parse(await cluster.command('token', 'create', ...args, '-o', 'json'))

function clientWith({ certFile, keyFile, token }: { certFile?: string; keyFile?: string; token?: string }) {
  const [ca, key, cert] = [cluster.certificate.caFile, keyFile, certFile].map((file) =>
    file ? readFileSync(file) : null,
  )
  // grpc-js would send the IP address as the server name, which Node deprecates.
  const options = { 'grpc.ssl_target_name_override': 'localhost' }
  const credentials = grpc.credentials.createSsl(ca, key, cert, { checkServerIdentity: () => undefined })
  const client = grpcClient(cluster.addresses[1], { credentials, token, options })
  onTestFinished(() => client.close())
  return client
}

test('certificate_hasTheScopesAndPrefixesOfItsToken_untilThatIsRevoked', async () => {
  const files = await createToken(
    'app',
    '--scope',
    'read,write',
    '--prefix',
    'app/',
    '--certificate',
    join(cluster.dir, 'app'),
  )
  expect(statSync(files.keyFile).mode & 0o077).toBe(0)
  const client = clientWith(files)
  const { responses, stream } = client.watch({ create_request: { key: b64('other') } })
  stream.write({ create_request: { key: b64('app/a') } })
  await expect.poll(() => responses.length, { timeout: 60_000 }).toBe(2)
  expect(responses[0]).toMatchObject({ canceled: true, cancel_reason: expect.stringContaining('PermissionDenied') })
  expect(await client.call('put', { key: b64('app/a') })).toHaveProperty('header')
  await expect.poll(() => responses[2], { timeout: 60_000 }).toHaveProperty('events')
  expect(await client.call('put', { key: b64('other') })).toMatchObject({ error: { code: 7 } })
  expect(await client.call('grant', { TTL: 5 })).toMatchObject({ error: { code: 7 } })
  expect(await client.call('hashKv', {})).toMatchObject({ error: { code: 7 } })
  await cluster.command('token', 'revoke', 'app')
  await expect.poll(() => responses[3], { timeout: 60_000 }).toMatchObject({ error: { code: 16 } })
  expect(await client.call('range', { key: b64('app/a') })).toMatchObject({ error: { code: 16 } })
})

test('tokenOfACertificate_withoutItsPrivateKey_grantsNothing', async () => {
  const token = certificateToken(createPublicKey(readFileSync(cluster.certificate.certFile)))
  const range = { key: b64('a') }
  expect(await clientWith(cluster.certificate).call('range', range)).toHaveProperty('header')
  expect(await clientWith({ token }).call('range', range)).toMatchObject({ error: { code: 16 } })
  expect(await clientWith({}).call('range', range)).toMatchObject({
    error: { message: 'etcdserver: user name is empty' },
  })
  const { url } = await createToken('--scope', 'read')
  await expect(connect(url, { token })).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  const plain = grpcClient(cluster.addresses[0])
  onTestFinished(() => plain.close())
  expect(await plain.call('range', range)).toMatchObject({ error: { message: expect.stringContaining('TLS') } })
})

test('etcdctl_withATokenAsItsPassword_savesASnapshotThatRestores', async ({ skip }) => {
  skip(!isInstalled('etcdctl'), 'etcdctl is not installed; Debian has it as etcd-client')
  const { token } = await createToken('--scope', 'read,write,admin')
  const flags = [`--cacert=${cluster.certificate.caFile}`, `--user=anyone:${token}`]
  await etcdctlAt(cluster.addresses, ...flags)(['put', 'saved', 'by etcdctl'])
  const file = join(cluster.dir, 'snapshot')
  const { primary } = JSON.parse(await cluster.command('status', '-o', 'json'))
  await etcdctlAt([cluster.addresses[Number(primary.slice(1)) - 1]], ...flags)(['snapshot', 'save', file])
  const restored = new Dev()
  onTestFinished(() => restored.remove())
  await restored.start(['--restore', file, '--replicas', '1', '--spares', '0', '--config-servers', '1'])
  expect((await restored.coppice(['kv', 'get', 'saved'])).out.trim()).toBe('by etcdctl')
})
