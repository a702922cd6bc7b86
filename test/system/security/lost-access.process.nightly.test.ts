// Each way to lose access, crossed with each kind of open stream that such a caller can have.
import { request } from 'node:https'
import { join } from 'node:path'
import { changeClientTrust } from '@coppice/server/internal/authority'
import { certificateToken, certificatesIn, secureDial, type Credentials } from '@coppice/runtime'
import { open } from '@coppice/vkv'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { startSecured } from '../support/secured-kit.ts'
import { newDataDir, TestCa, type Issued } from '../../runtime/support/tls-kit.ts'
import { b64, grpcClient, jsonClient } from '../../oracles/etcd/clients.mjs'
import { PREVIOUS } from '../support/released-packages.ts'
import { unpackPackages } from '../../released/archive.mjs'

const PATIENCE = { timeout: 60_000, interval: 250 }

interface Caller {
  readonly token?: string
  readonly certificate?: Issued
  /** The credentials of a host, which only Coppice's own protocols accept. */
  readonly credentials?: Credentials
}

interface Stream {
  /** Whether the stream has shown that it works after `value` was written. */
  hasSeen(value: string): boolean
  hasEnded(): boolean
  close(): unknown
}

let userCa: TestCa
let oldCa: TestCa
let cluster: Awaited<ReturnType<typeof startSecured>>
let operator: ReturnType<typeof grpcClient>

async function manage(name: string, message: object) {
  const response = await operator.call(name, message, cluster.adminToken)
  expect(response).toHaveProperty('header')
  return response
}

async function changeTrust(add: object, remove: object = {}): Promise<void> {
  const { state } = await cluster.admin.getGroup()
  expect(await changeClientTrust(cluster.credentials, state, () => ({ add, remove }))).toMatchObject({ missing: [] })
}

/** Adds a user who may use the key and the election of the same name. */
async function addUser(name: string): Promise<Caller> {
  await manage('roleAdd', { name })
  await manage('roleGrantPermission', { name, perm: { permType: 2, key: b64(name), range_end: b64(`${name}0`) } })
  await manage('userAdd', { name, password: 'first' })
  await manage('userGrantRole', { user: name, role: name })
  return { token: (await manage('authenticate', { name, password: 'first' })).token }
}

const tlsOf = ({ certificate }: Caller) =>
  certificate
    ? { ...cluster.tls, key: Buffer.from(certificate.key), cert: Buffer.from(certificate.chain) }
    : cluster.tls

function etcdWatch(
  connect: typeof grpcClient | typeof jsonClient,
  address: string,
  caller: Caller,
  key: string,
): Stream {
  const client = connect(address, { tls: tlsOf(caller) })
  const { responses, close } = client.watch({ create_request: { key: b64(key) } }, caller.token)
  return {
    hasSeen: (value) => JSON.stringify(responses).includes(b64(value)),
    hasEnded: () => responses.some(({ error, canceled }) => error !== undefined || canceled === true),
    close: () => (close(), client.close()),
  }
}

/** A stream without values counts as having seen one if it answers at all. */
function answering(close: () => void) {
  const state = { hasAnswered: false, hasEnded: false }
  const stream: Stream = {
    hasSeen: (value) => value === 'before' && state.hasAnswered,
    hasEnded: () => state.hasEnded,
    close,
  }
  return { state, stream }
}

const STREAMS: Record<string, (address: string, caller: Caller, key: string, lease: string) => Stream> = {
  'gRPC watch': (...given) => etcdWatch(grpcClient, given[0], given[1], given[2]),
  'JSON watch': (...given) => etcdWatch(jsonClient, given[0], given[1], given[2]),
  'keep-alive': (address, caller, _, ID) => {
    const client = grpcClient(address, { tls: tlsOf(caller) })
    const call = client.open('keepAlive', caller.token)
    const timer = setInterval(() => call.write({ ID }), 200)
    const { state, stream } = answering(() => (clearInterval(timer), call.cancel(), client.close()))
    call.on('data', ({ TTL }) => (state.hasAnswered ||= TTL > 0)).on('error', () => (state.hasEnded = true))
    return stream
  },
  election: (address, caller, key) => {
    const client = grpcClient(address, { tls: tlsOf(caller) })
    const call = client.open('observe', caller.token)
    const seen: string[] = []
    let hasEnded = false
    call.on('data', ({ kv }) => seen.push(atob(kv.value))).on('error', () => (hasEnded = true))
    call.end({ name: b64(key) })
    return {
      hasSeen: (value) => seen.includes(value),
      hasEnded: () => hasEnded,
      close: () => (call.cancel(), client.close()),
    }
  },
  'native watch': (_, { token, credentials }, key) => {
    const db = credentials
      ? open([cluster.configAddress], {}, secureDial({ credentials }))
      : open(cluster.url, { token })
    const seen: unknown[] = []
    let hasEnded = false
    const follow = async () => {
      for await (const change of db.kv.watch(key, { exact: true })) seen.push(change)
    }
    follow().catch(() => (hasEnded = true))
    return {
      hasSeen: (value) => JSON.stringify(seen).includes(value),
      hasEnded: () => hasEnded,
      close: () => db.close(),
    }
  },
  dashboard: (address, caller) => {
    const headers = caller.token === undefined ? {} : { authorization: `Bearer ${caller.token}` }
    const asking = request(`https://${address}/page/look`, { ...tlsOf(caller), headers, agent: false, servername: '' })
    const { state, stream } = answering(() => asking.destroy())
    const end = () => (state.hasEnded = true)
    asking.on('error', end).end()
    asking.on('response', (response) => {
      state.hasAnswered = response.statusCode === 200
      response.on('error', end).on('close', end).resume()
    })
    return stream
  },
}

const ETCD = ['gRPC watch', 'JSON watch', 'keep-alive', 'election']
const ALL = Object.keys(STREAMS)
/** The native protocol takes no client certificates. */
const WITH_CERTIFICATE = [...ETCD, 'dashboard']
const scopes = ['read', 'write', 'lock'] as const

/** Each loss sets up a caller who may use the key `name`, and returns it with the function that ends its access. */
const LOSSES: [string, string[], (name: string) => Promise<[Caller, () => unknown]>][] = [
  [
    'a revoked token',
    ALL,
    async (id) => [
      { token: (await cluster.admin.tokens.create({ id, scopes })).secret },
      () => cluster.admin.tokens.revoke(id),
    ],
  ],
  ['a deleted user', ALL, async (name) => [await addUser(name), () => manage('userDelete', { name })]],
  // Every user may see the status of the cluster.
  [
    'a revoked role',
    [...ETCD, 'native watch'],
    async (name) => [await addUser(name), () => manage('userRevokeRole', { name, role: name })],
  ],
  [
    'a changed password',
    ALL,
    async (name) => [await addUser(name), () => manage('userChangePassword', { name, password: 'second' })],
  ],
  [
    "the deletion of a certificate's user",
    WITH_CERTIFICATE,
    async (name) => {
      await addUser(name)
      return [{ certificate: await userCa.issue(name) }, () => manage('userDelete', { name })]
    },
  ],
  [
    "the revocation of a certificate's token",
    WITH_CERTIFICATE,
    async (id) => {
      const certificate = await cluster.ca.issue(`test/client/${id}`)
      await cluster.admin.tokens.create({
        id,
        scopes,
        secret: certificateToken(certificatesIn(certificate.chain)[0]!.publicKey),
      })
      return [{ certificate }, () => cluster.admin.tokens.revoke(id)]
    },
  ],
  [
    'an expired certificate',
    WITH_CERTIFICATE,
    async (name) => {
      await addUser(name)
      return [{ certificate: await userCa.issue(name, { toMs: Date.now() + 40_000 }) }, () => undefined]
    },
  ],
  [
    "the removal of a user's CA",
    WITH_CERTIFICATE,
    async (name) => {
      const ca = await TestCa.create('leaving')
      await Promise.all([addUser(name), changeTrust({ cas: ca.pem })])
      return [{ certificate: await (await ca.intermediate()).issue(name) }, () => changeTrust({}, { cas: ca.pem })]
    },
  ],
  [
    "the removal of a host's CA",
    ['native watch', 'dashboard'],
    async () => {
      const { key, chain } = await oldCa.issue('test/replica/r9')
      const credentials = await oldCa.credentials('test/replica/r9')
      credentials.replace({ roots: `${oldCa.pem}\n${cluster.ca.pem}\n` })
      return [{ credentials, certificate: { key, chain, roots: '' } }, cluster.dropOldCa]
    },
  ],
  [
    'the requirement of a certificate',
    ALL,
    async (name) => [await addUser(name), () => changeTrust({ requiresCertificate: true })],
  ],
]

describe.each([
  ['no replica', []],
  ['the primary and a backup', ['r1', 'r3']],
  ['the replicas with the streams', ['r2', 'r4']],
])('with the previous release on %s', (_name, older) => {
  beforeAll(async () => {
    ;[userCa, oldCa] = [await TestCa.create('users'), await TestCa.create('old')]
    const released = await import(join(unpackPackages(newDataDir(), PREVIOUS), '@coppice/server/dist/index.js'))
    const serveWith = Object.fromEntries(older.map((id) => [id, released.serveReplica]))
    cluster = await startSecured({ etcdClientCa: userCa.pem }, { oldCa, serveWith })
    operator = grpcClient(cluster.addresses[0], { tls: cluster.tls })
  }, 120_000)
  afterAll(async () => {
    operator.close()
    await cluster.close()
  })

  test.each(LOSSES.map((loss, i) => [...loss, `caller${i}`] as const))(
    'the open streams at a backup and at a spare end after %s, and those of others go on',
    async (_, kinds, setUp, key) => {
      const [caller, lose] = await setUp(key)
      const { ID } = await manage('grant', { TTL: 600 })
      const put = (value: string) =>
        Promise.all(
          [key, `${key}/leader`].map((each) => manage('put', { key: b64(each), value: b64(value), lease: ID })),
        )
      const openWorking = async (kind: string, at: number, as: Caller) => {
        const open = () => STREAMS[kind]!(cluster.addresses[at]!, as, key, ID)
        let stream = open()
        onTestFinished(async () => void (await stream.close()))
        const works = async () => {
          // A busy host may time out a first attempt.
          if (stream.hasEnded()) {
            await stream.close()
            stream = open()
          }
          await put('before')
          return stream.hasSeen('before')
        }
        await expect.poll(works, { ...PATIENCE, message: kind }).toBe(true)
        return { kind, ...stream }
      }
      const streams = await Promise.all([1, 3].flatMap((at) => kinds.map((kind) => openWorking(kind, at, caller))))
      const bystander = await openWorking('gRPC watch', 1, { token: cluster.adminToken })
      const kindsThat = (holds: (stream: Stream) => boolean) => streams.filter(holds).map(({ kind }) => kind)
      expect(kindsThat((each) => each.hasEnded())).toEqual([])
      await lose()
      await expect.poll(() => kindsThat((each) => !each.hasEnded()), PATIENCE).toEqual([])
      await put('afterwards')
      await expect.poll(() => bystander.hasSeen('afterwards'), PATIENCE).toBe(true)
      expect(kindsThat((each) => each.hasSeen('afterwards'))).toEqual([])
    },
    150_000,
  )
})
