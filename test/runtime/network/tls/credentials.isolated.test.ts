// The files of a server's credentials: what is written, what others change, and what a crash leaves.
import { appendFileSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Credentials, parseCertificateName, secureDial, wsDialer } from '@coppice/runtime'
import { secureTransport } from '@coppice/runtime/server'
import { afterEach, beforeAll, expect, test } from 'vitest'
import { newDataDir, TestCa } from '../../support/tls-kit.ts'
import { startReplicaWire, stopAllWires } from '../../support/wire-kit.ts'

afterEach(stopAllWires)

let ca: TestCa
beforeAll(async () => void (ca = await TestCa.create()))

const changeOf = (credentials: Credentials): Promise<void> =>
  new Promise((resolve) => {
    const end = credentials.onChange(() => {
      end()
      resolve()
    })
  })

test('written credentials can be opened, and only their owner may read them', async () => {
  const dataDir = newDataDir()
  expect(Credentials.open(dataDir)).toBeUndefined()
  const written = Credentials.write(dataDir, { ...(await ca.issue('one/replica/r1')), authMode: 'both' })
  const opened = Credentials.open(dataDir)!
  expect(opened.name).toEqual({ cluster: 'one', role: 'replica', id: 'r1' })
  expect([opened.authMode, opened.serial]).toEqual(['both', written.serial])
  expect(opened.rootFingerprints).toEqual([ca.fingerprint])
  expect(opened.notAfterMs).toBeGreaterThan(opened.notBeforeMs)
  expect(statSync(join(dataDir, 'tls/server.key')).mode & 0o777).toBe(0o600)
})

test('credentials open with a matching pair after a crash between the key and the certificate', async () => {
  const dataDir = newDataDir()
  const [old, next] = [await ca.issue('one/replica/r1'), await ca.issue('one/replica/r1')]
  const { serial } = Credentials.write(dataDir, { ...old, authMode: 'closed' })
  // The new key is there beside the old one, the new certificate is not.
  const path = join(dataDir, 'tls/server.key')
  writeFileSync(path, next.key + readFileSync(path, 'utf8'))
  expect(Credentials.open(dataDir)!.serial).toBe(serial)
  writeFileSync(join(dataDir, 'tls/server.crt'), next.chain)
  expect(Credentials.open(dataDir)!.serial).not.toBe(serial)
})

test('a secured server without its certificate does not admit everybody', async () => {
  const dataDir = newDataDir()
  Credentials.write(dataDir, { ...(await ca.issue('one/replica/r1')), authMode: 'closed' })
  rmSync(join(dataDir, 'tls/server.crt'))
  expect(() => Credentials.open(dataDir)).toThrow('server.crt is missing')
})

test('inconsistent credentials are refused with the reason, and nothing is written', async () => {
  const dataDir = newDataDir()
  const [own, other] = [await ca.issue('one/replica/r1'), await ca.issue('one/replica/r1')]
  const write = (parts: object) => () => Credentials.write(dataDir, { ...own, authMode: 'closed', ...parts })
  expect(write({ key: other.key })).toThrow('server.key has no key for the certificate in')
  expect(write({ roots: 'nothing' })).toThrow('roots.crt has no certificate')
  const nameless = await ca.issue('one/replica/r1', { uris: ['https://example.org'] })
  expect(write(nameless)).toThrow('must have exactly one URI name of the form coppice://CLUSTER/ROLE/ID')
  const twice = await ca.issue('one/replica/r1', { uris: ['coppice://one/replica/r1', 'coppice://one/replica/r2'] })
  expect(write(twice)).toThrow('exactly one URI name')
  expect(Credentials.open(dataDir)).toBeUndefined()
})

test('a replaced certificate applies to new connections, and open ones stay', async () => {
  const credentials = await ca.credentials('one/replica/a')
  const a = await startReplicaWire('a', { transport: secureTransport(credentials) })
  const link = wsDialer({ linkKind: 'client-replica', clusterId: () => '', dial: secureDial({ ca: ca.pem }) }).dial(
    a.address,
  )
  await new Promise<void>((resolve) => (link.onOpen = resolve))
  // The CA changes as well: whoever trusts the new one alone sees that it is shown.
  const next = await TestCa.create('next')
  credentials.replace(await next.issue('one/replica/a'))
  const another = wsDialer({
    linkKind: 'client-replica',
    clusterId: () => '',
    dial: secureDial({ ca: next.pem }),
  }).dial(a.address)
  await new Promise<void>((resolve) => (another.onOpen = resolve))
  link.send({ kind: 'status', requestId: 1 })
  expect((await a.clients.next()).message).toMatchObject({ requestId: 1 })
})

test('changed credential files are reloaded, and unusable ones are reported', async () => {
  const dir = newDataDir()
  const paths = { ca: join(dir, 'ca.pem'), cert: join(dir, 'cert.pem'), key: join(dir, 'key.pem') }
  const write = ({ key, chain, roots }: Awaited<ReturnType<TestCa['issue']>>): void => {
    writeFileSync(paths.key, key)
    writeFileSync(paths.cert, chain)
    writeFileSync(paths.ca, roots)
  }
  write(await ca.issue('one/replica/a'))
  const credentials = Credentials.ofFiles(paths)
  const { serial } = credentials
  const a = await startReplicaWire('a', { transport: secureTransport(credentials) })
  write(await ca.issue('one/replica/a'))
  await changeOf(credentials)
  expect(credentials.serial).not.toBe(serial)
  writeFileSync(paths.key, (await ca.issue('one/replica/a')).key)
  await changeOf(credentials)
  expect(credentials.problem).toContain('has no key for the certificate')
  const warned = await a.log.next()
  expect(warned['msg']).toContain('the new TLS credentials cannot be used')
  expect(JSON.stringify(a.log.all)).not.toContain('PRIVATE KEY')
})

test('credentials follow an authentication mode that another process has changed', async () => {
  const dataDir = newDataDir()
  const credentials = Credentials.write(dataDir, { ...(await ca.issue('one/replica/a')), authMode: 'both' })
  const changed = changeOf(credentials)
  Credentials.open(dataDir)!.setAuthMode('closed')
  await changed
  expect(credentials.authMode).toBe('closed')
  appendFileSync(join(dataDir, 'tls/door'), 'ajar')
  expect(() => Credentials.open(dataDir)).toThrow('door must contain "both" or "closed"')
})

test('a malformed certificate name is not parsed', () => {
  const names = [
    'coppice://a/replica/r1',
    'coppice://a/king/r1',
    'coppice://a/replica/r1/x',
    'coppice://A B/replica/r1',
    '',
  ]
  expect(names.map((name) => parseCertificateName(name)?.id)).toEqual([
    'r1',
    undefined,
    undefined,
    undefined,
    undefined,
  ])
})
