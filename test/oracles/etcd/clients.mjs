// Two clients of etcd's API with one interface. Neither shares code with the server: the gRPC client is
// grpc-js with the message definitions of the npm package etcd3. Messages have the form of etcd's JSON,
// except that the gRPC client spells enum values as etcd3 does, such as Delete.
import { Agent, request } from 'node:http'
import { Agent as TlsAgent } from 'node:https'
import { createRequire } from 'node:module'
import { dirname } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import grpc from '@grpc/grpc-js'
import { loadSync } from '@grpc/proto-loader'
import Long from 'long'

// The loader has its own version of protobufjs.
const protobuf = createRequire(createRequire(import.meta.url).resolve('@grpc/proto-loader'))('protobufjs')
// Under the export conditions of the test runner protobufjs fails to load this library, and would round lease IDs.
protobuf.util.Long = Long
protobuf.configure()

/** The JSON path, the gRPC method, and its package unless that is etcdserverpb. */
const METHODS = {
  range: ['/kv/range', 'KV/Range'],
  rangeStream: [undefined, 'KV/RangeStream'],
  put: ['/kv/put', 'KV/Put'],
  deleteRange: ['/kv/deleterange', 'KV/DeleteRange'],
  txn: ['/kv/txn', 'KV/Txn'],
  compact: ['/kv/compaction', 'KV/Compact'],
  watch: ['/watch', 'Watch/Watch'],
  grant: ['/lease/grant', 'Lease/LeaseGrant'],
  revoke: ['/lease/revoke', 'Lease/LeaseRevoke'],
  keepAlive: ['/lease/keepalive', 'Lease/LeaseKeepAlive'],
  timeToLive: ['/lease/timetolive', 'Lease/LeaseTimeToLive'],
  leases: ['/lease/leases', 'Lease/LeaseLeases'],
  status: ['/maintenance/status', 'Maintenance/Status'],
  memberList: ['/cluster/member/list', 'Cluster/MemberList'],
  moveLeader: ['/maintenance/transfer-leadership', 'Maintenance/MoveLeader'],
  alarm: ['/maintenance/alarm', 'Maintenance/Alarm'],
  hash: ['/maintenance/hash', 'Maintenance/Hash'],
  hashKv: ['/maintenance/hashkv', 'Maintenance/HashKV'],
  authenticate: ['/auth/authenticate', 'Auth/Authenticate'],
  authEnable: ['/auth/enable', 'Auth/AuthEnable'],
  userAdd: ['/auth/user/add', 'Auth/UserAdd'],
  userGet: ['/auth/user/get', 'Auth/UserGet'],
  userList: ['/auth/user/list', 'Auth/UserList'],
  userDelete: ['/auth/user/delete', 'Auth/UserDelete'],
  userChangePassword: ['/auth/user/changepw', 'Auth/UserChangePassword'],
  userGrantRole: ['/auth/user/grant', 'Auth/UserGrantRole'],
  userRevokeRole: ['/auth/user/revoke', 'Auth/UserRevokeRole'],
  roleAdd: ['/auth/role/add', 'Auth/RoleAdd'],
  roleGet: ['/auth/role/get', 'Auth/RoleGet'],
  roleList: ['/auth/role/list', 'Auth/RoleList'],
  roleDelete: ['/auth/role/delete', 'Auth/RoleDelete'],
  roleGrantPermission: ['/auth/role/grant', 'Auth/RoleGrantPermission'],
  roleRevokePermission: ['/auth/role/revoke', 'Auth/RoleRevokePermission'],
  lock: ['/lock/lock', 'Lock/Lock', 'v3lockpb'],
  unlock: ['/lock/unlock', 'Lock/Unlock', 'v3lockpb'],
  campaign: ['/election/campaign', 'Election/Campaign', 'v3electionpb'],
  proclaim: ['/election/proclaim', 'Election/Proclaim', 'v3electionpb'],
  resign: ['/election/resign', 'Election/Resign', 'v3electionpb'],
  leader: ['/election/leader', 'Election/Leader', 'v3electionpb'],
  observe: ['/election/observe', 'Election/Observe', 'v3electionpb'],
}

/** @typedef {{ ca: Buffer, cert?: Buffer, key?: Buffer }} Tls */

export const b64 = (text) => Buffer.from(text, 'latin1').toString('base64')

/**
 * `call` resolves with the response or with `{ error }`. The `responses` of a watch grow as they arrive. Both take a token
 * as their last argument.
 * @param {string | undefined} address
 * @param {{ tls?: Tls }} [settings]
 */
export function jsonClient(address, { tls } = {}) {
  const agent = new (tls ? TlsAgent : Agent)({ keepAlive: true, ...tls })
  const post = (name, body, token, onResponse) =>
    request(
      `${agent.protocol}//${address}/v3${METHODS[name][0]}`,
      { method: 'POST', agent, headers: token ? { authorization: token } : {} },
      onResponse,
    ).end(body)
  return {
    call: (name, message, token) =>
      new Promise((resolve, reject) => {
        post(name, JSON.stringify(message), token, async (response) => {
          const body = JSON.parse(Buffer.concat(await response.toArray()).toString())
          const error = { status: response.statusCode, code: body.code, message: body.message }
          resolve(response.statusCode === 200 ? (body.result ?? body) : { error })
        }).on('error', reject)
      }),
    watch: (message, token) => {
      const responses = []
      const asking = post('watch', JSON.stringify(message), token, (response) => {
        createInterface(response)
          .on('line', (line) => responses.push(JSON.parse(line).result ?? JSON.parse(line)))
          .on('error', (error) => responses.push({ error }))
      }).on('error', (error) => responses.push({ error }))
      return { responses, close: () => asking.destroy() }
    },
    close: () => agent.destroy(),
  }
}

let services

/**
 * `credentials` are those of grpc-js. `token` is sent as etcd's clients send it.
 * @param {string | undefined} address
 * @param {{ credentials?: import('@grpc/grpc-js').ChannelCredentials, token?: string | undefined, options?: object, tls?: Tls }} [settings]
 */
export function grpcClient(
  address,
  { credentials = grpc.credentials.createInsecure(), token, options = {}, tls, requiresLeader = false } = {},
) {
  if (tls !== undefined) {
    credentials = grpc.credentials.createSsl(tls.ca, tls.key, tls.cert, { checkServerIdentity: () => undefined })
    // grpc-js would send the IP address as the server name, which Node deprecates.
    options = { 'grpc.ssl_target_name_override': 'localhost', ...options }
  }
  const includeDirs = [dirname(createRequire(import.meta.url).resolve('etcd3/proto/rpc.proto'))]
  const protos = fileURLToPath(new URL('recipes.proto', import.meta.url))
  services ??= loadSync(protos, { includeDirs, keepCase: true, longs: String, enums: String, bytes: String })
  const client = new grpc.Client(address, credentials, {
    'grpc.max_receive_message_length': -1,
    'grpc.enable_http_proxy': 0,
    'grpc.use_local_subchannel_pool': 1,
    ...options,
  })
  const metadataWith = (shown = token) => {
    const metadata = new grpc.Metadata()
    if (shown !== undefined) metadata.set('token', shown)
    if (requiresLeader) metadata.set('hasleader', 'true')
    return metadata
  }
  const definitionOf = (name) => {
    const [, path, packageName = 'etcdserverpb'] = METHODS[name]
    const [service, method] = path.split('/')
    const methods = { ...services[`etcdserverpb.${service}`], ...services[`recipes.${service}`] }
    return [`/${packageName}.${path}`, methods[method].requestSerialize, methods[method].responseDeserialize]
  }
  const failure = ({ code, details }) => ({ error: { code, message: details } })
  const open = (name, shown) => client.makeBidiStreamRequest(...definitionOf(name), metadataWith(shown))
  return {
    open,
    call: (name, message, shown) =>
      new Promise((resolve) => {
        const settle = (error, response) => resolve(error ? failure(error) : response)
        if (name !== 'keepAlive')
          return void client.makeUnaryRequest(...definitionOf(name), message, metadataWith(shown), settle)
        open(name, shown).on('data', resolve).on('error', settle).end(message)
      }),
    watch: (message, shown) => {
      const responses = []
      const stream = open('watch', shown)
      stream.on('data', (response) => responses.push(response)).on('error', (error) => responses.push(failure(error)))
      stream.write(message)
      return { responses, stream, close: () => stream.cancel() }
    },
    close: () => client.close(),
  }
}
