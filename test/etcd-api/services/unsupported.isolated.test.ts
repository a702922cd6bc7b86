// Every method, field and route of etcd 3.7, the version that Coppice reports, is served or is listed here with the reason
// why not. api-3.7.json has the names, numbers and types of etcd's proto files; `[]` marks a list or a stream.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { startEmbedded } from '@coppice/embedded'
import protobuf from 'protobufjs'
import { afterAll, expect, test } from 'vitest'
import { DEFAULT_ETCD_VERSION } from '../../../packages/etcd-api/src/paths.ts'
import { decodeResponse, type Message } from '../../../packages/etcd-api/src/schema/message.ts'
import { METHODS } from '../../../packages/etcd-api/src/services/index.ts'
import { unsupported } from '../../../packages/etcd-api/src/services/unsupported.ts'
import { b64, jsonClient } from '../../oracles/etcd/clients.mjs'

/** The `coppice` command manages members and versions. */
const REFUSED_METHODS = ['MemberAdd', 'MemberRemove', 'MemberUpdate', 'MemberPromote', 'Downgrade']
const UNUSED_FIELDS = [
  // The only alarm concerns the whole group.
  'AlarmRequest.memberID',
  // A compaction has nothing left to do when it is answered.
  'CompactionRequest.physical',
  // Coppice has no downgrade procedure that the API could have enabled.
  'DowngradeInfo.enabled',
  'DowngradeInfo.targetVersion',
  // etcd reports a failed grant in the call's status too.
  'LeaseGrantResponse.error',
  // The list is answered during an outage too, because clients replace their endpoints with it.
  'MemberListRequest.linearizable',
]
const SERVED_ROUTES = `/version /metrics /health /livez /livez/serializable_read /readyz /readyz/data_corruption
  /readyz/serializable_read /readyz/linearizable_read /readyz/non_learner`.split(/\s+/)
/** These show the internals of a Go process. */
const REFUSED_ROUTES = ['/debug/vars', '/debug/pprof/']

const api = JSON.parse(readFileSync(new URL('../../oracles/etcd/api-3.7.json', import.meta.url), 'utf8')) as Record<
  'methods' | 'messages' | 'enums',
  Record<string, string>
>
const root = new protobuf.Root()
for (const [name, values] of Object.entries(api.enums))
  root.add(new protobuf.Enum(name, Object.fromEntries(values.split(' ').map((value, i) => [value, i]))))
for (const [name, fields] of Object.entries(api.messages)) {
  const type = new protobuf.Type(name)
  for (const [, number, field, of, isList] of fields.matchAll(/(\d+) (\w+) (\w+)(\[\])?/g))
    type.add(new protobuf.Field(field!, Number(number), of!, isList && 'repeated'))
  root.add(type)
}
root.resolveAll()
const rpcs = Object.entries(api.methods).map(([name, signature]) => {
  const [request, response, ...paths] = signature.split(' ') as [string, string, ...string[]]
  const types = { request: root.lookupType(request), response: root.lookupType(response.replace('[]', '')) }
  return { name, paths, types, isStream: response.endsWith('[]'), ours: METHODS.find((each) => each.name === name) }
})

const cluster = await startEmbedded({ listen: true, replicas: 1 })
const { address } = (await cluster.connect()).clerk.configuration!.servers[0]!
const client = jsonClient(address)
afterAll(() => (client.close(), cluster.close()))

/** Yields the path to each field of a message and of the messages in it. */
function* pathsOf(type: protobuf.Type, above: protobuf.Field[] = []): Generator<protobuf.Field[]> {
  for (const field of type.fieldsArray.filter((each) => !above.includes(each))) {
    yield [...above, field]
    if (field.resolvedType instanceof protobuf.Type) yield* pathsOf(field.resolvedType, [...above, field])
  }
}

/** Returns a message in which only the last field of the path is set. An enum gets its highest value. */
function messageWith([field, ...rest]: protobuf.Field[]): object {
  const { resolvedType: of, type, name, repeated } = field!
  const last =
    of instanceof protobuf.Enum ? Object.keys(of.values).length - 1 : of ? {} : /string|bytes/.test(type) ? 'AAAA' : 1
  const value = rest.length > 0 ? messageWith(rest) : last
  return { [name]: repeated ? [value] : value }
}

test('each method is served at the paths that it has in etcd, or names the command that replaces it', async () => {
  expect(DEFAULT_ETCD_VERSION).toMatch(/^3\.7\./)
  const refused = rpcs.filter(({ ours }) => ours === undefined)
  expect(refused.map(({ name }) => name.split('/')[2])).toEqual(REFUSED_METHODS)
  expect(unsupported('/cluster/member/promote').message).toContain('"coppice host promote"')
  for (const { name, paths } of refused) {
    expect(unsupported(name).message).toMatch(/"coppice (?!--help)/)
    const response = await fetch(`http://${address}/v3${paths[0]}`, { method: 'POST' })
    expect([response.status, await response.text()]).toEqual([501, expect.stringMatching(/"coppice (?!--help)/)])
  }
  for (const { name, paths, isStream, ours } of rpcs)
    if (ours !== undefined) expect([name, ours.paths, 'stream' in ours]).toEqual([name, paths, isStream])
})

test('each field of a served method has the number and the name that it has in etcd, or is known to be unused', () => {
  const missing = new Set<string>()
  for (const { types, ours: method } of rpcs.filter(({ ours }) => ours !== undefined))
    for (const side of ['request', 'response'] as const) {
      const ours = method![side] as Message<object, object>
      for (const path of pathsOf(types[side])) {
        let json = ours.toJson(decodeResponse(ours, types[side].encode(messageWith(path)).finish()))
        for (const field of path) json = [(json as Record<string, unknown> | undefined)?.[field.name]].flat()[0]
        if (json === undefined) missing.add(`${path.at(-1)!.parent!.name}.${path.at(-1)!.name}`)
      }
    }
  expect([...missing].sort()).toEqual(UNUSED_FIELDS)
})

test('each route beside the JSON API is served, or is known to be refused', async () => {
  const statusOf = async (path: string) => `${path} ${(await fetch(`http://${address}${path}`)).status}`
  expect(await Promise.all(SERVED_ROUTES.map(statusOf))).toEqual(SERVED_ROUTES.map((path) => `${path} 200`))
  expect(await Promise.all(REFUSED_ROUTES.map(statusOf))).toEqual(REFUSED_ROUTES.map((path) => `${path} 426`))
  const textOf = async (path: string) => (await fetch(`http://${address}${path}`)).text()
  expect(JSON.parse(await textOf('/version'))).toEqual({ etcdserver: '3.7.0', etcdcluster: '3.7.0', storage: '3.7.0' })
  expect(await textOf('/readyz?verbose&exclude=non_learner&exclude=data_corruption')).toBe(
    '[+]serializable_read ok\n[+]linearizable_read ok\nok\n',
  )
})

test('the fields that etcd 3.6 has added have usable values, also in a new cluster', async () => {
  const status = await client.call('status', {})
  expect(status).toMatchObject({ storageVersion: '3.7.0', downgradeInfo: {} })
  expect(Number(status.dbSize)).toBeGreaterThan(0)
  expect(Number(status.dbSizeQuota)).toBeGreaterThan(Number(status.dbSize))
  const { revision } = (await client.call('put', { key: b64('a') })).header
  const { header } = await client.call('put', { key: b64('b') })
  expect(await client.call('hashKv', { revision })).toMatchObject({ header, hash_revision: revision })
  expect(await client.call('hashKv', {})).toMatchObject({ hash_revision: header.revision })
})

test('a snapshot over JSON is a backup file, followed by its SHA-256', async () => {
  const text = await (await fetch(`http://${address}/v3/maintenance/snapshot`, { method: 'POST' })).text()
  const parts = text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line).result)
  expect(new Set(parts.map(({ version }) => version))).toEqual(new Set(['3.7.0']))
  const file = Buffer.concat(parts.map(({ blob }) => Buffer.from(blob, 'base64')))
  expect(createHash('sha256').update(file.subarray(0, -32)).digest()).toEqual(file.subarray(-32))
})
