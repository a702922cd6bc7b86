// Servers with certificates that somebody else makes: --ca, --cert and --key.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connectAdmin } from '@coppice/clerk'
import { Credentials, secureDial } from '@coppice/runtime'
import { connect } from '@coppice/vkv'
import { afterAll, expect, test } from 'vitest'
import { TestCa } from '../../runtime/support/tls-kit.ts'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import { freeAddress, until } from '../../kit/index.mjs'

const cluster = new Cluster()
const { dir } = cluster
afterAll(() => cluster.stop())

interface Paths {
  readonly ca: string
  readonly cert: string
  readonly key: string
}

async function certificate(ca: TestCa, name: string, id: string): Promise<Paths> {
  const { key, chain, roots } = await ca.issue(name)
  const paths = { ca: join(dir, `${id}.ca`), cert: join(dir, `${id}.crt`), key: join(dir, `${id}.key`) }
  writeFileSync(paths.ca, roots)
  writeFileSync(paths.cert, chain)
  writeFileSync(paths.key, key)
  return paths
}

const flagsOf = ({ ca, cert, key }: Paths): string[] => ['--ca', ca, '--cert', cert, '--key', key]

test('a cluster with external certificates requires authentication', async () => {
  const ca = await TestCa.create()
  const [c1, r1] = [await freeAddress(), await freeAddress()]
  const own = await certificate(ca, 'ours/config/c1', 'c1')
  const theirs = await certificate(ca, 'ours/replica/r1', 'r1')
  await cluster.addServer('c1', c1, ['--peers', `c1=${c1}`, '--wanted', '1', ...flagsOf(own)]).start()
  await cluster.addServer('r1', r1, ['--config', c1, ...flagsOf(theirs)]).start()

  const admin = connectAdmin([c1], { timeout: '30s' }, secureDial({ credentials: Credentials.ofFiles(own) }))
  await until('a primary', async () => (await admin.getConfig()).members.length === 1)
  const { secret } = await until('a token', () => admin.tokens.create({ id: 'app', scopes: ['read', 'write'] }))

  // It asks c1 who the config servers are, and shows its certificate.
  const [c2, joining] = [await freeAddress(), await certificate(ca, 'ours/config/c2', 'c2')]
  await cluster.addServer('c2', c2, ['--join', c1, ...flagsOf(joining)]).start()
  const change = { add: { id: 'c2', address: c2 }, remove: null }
  expect(await admin.changeConfigServers(change, 'add-c2')).toMatchObject({ ok: true })
  admin.close()

  const db = await connect(`coppice://${c1}`, { ca: ca.pem, token: secret, timeout: '30s' })
  await db.kv.put('greeting', 'hello')
  expect(await db.kv.get('greeting')).toBe('hello')
  await db.close()
})

test('certificates of an intermediate CA are trusted by either fingerprint, and the command creates the first token', async () => {
  const root = await TestCa.create()
  const [intermediate, sibling] = [await root.intermediate(), await root.intermediate('sibling')]
  const [c5, r5] = [await freeAddress(), await freeAddress()]
  const own = await certificate(intermediate, 'ours/config/c5', 'c5')
  writeFileSync(own.ca, root.pem)
  const theirs = await certificate(intermediate, 'ours/replica/r5', 'r5')
  await cluster.addServer('c5', c5, ['--peers', `c5=${c5}`, '--wanted', '1', ...flagsOf(own)]).start()
  await cluster.addServer('r5', r5, ['--config', c5, ...flagsOf({ ...theirs, ca: own.ca })]).start()

  const create = ['token', 'create', '--scope', 'read,write', '--config', c5, '--data', join(dir, 'c5')]
  const token = await until('a token', async () => (await runCommand(create)).out.trim() || undefined)
  for (const ca of [root.fingerprint, intermediate.fingerprint, root.pem, intermediate.pem]) {
    const db = await connect(`coppice://${c5}`, { ca, token, timeout: '30s' })
    expect(await db.kv.put('greeting', 'hello')).toMatchObject({ version: expect.any(Number) })
    await db.close()
  }
  for (const ca of [sibling.fingerprint, sibling.pem])
    await expect(connect(`coppice://${c5}`, { ca, token })).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
})

test('one of the three certificate flags alone is refused by name', async () => {
  const address = await freeAddress()
  const alone = cluster.addServer('c3', address, ['--peers', `c3=${address}`, '--cert', join(dir, 'c1.crt')])
  expect(await alone.runToEnd()).toMatchObject({
    code: 2,
    messages: expect.stringContaining('--ca, --cert and --key must be given together'),
  })
})
