// The Maintenance service, except for MoveLeader, and gRPC's health service.
import { createHash } from 'node:crypto'
import { askLiveness, whyNoReads } from '@coppice/monitoring/internal/helpers'
import { EMPTY_BYTES, usableBytesOf } from '@coppice/protocol'
import type { GroupAccess } from '@coppice/replica/server'
import { sleep } from '@coppice/runtime'
import { decodeEtcdReply, readStoreStatus } from '@coppice/vkv/etcd'
import { callerOf } from '../credentials.ts'
import { Code, EtcdError, noLeader, noToken, permissionDenied } from '../errors.ts'
import { minorVersionOf } from '../paths.ts'
import { alarmOf } from '../probes.ts'
import * as pb from '../schema/cluster.ts'
import { Empty, HeaderOnly } from '../schema/kv.ts'
import type { Encodable } from '../schema/message.ts'
import { type Store } from '../store/store.ts'
import { STATUS_QUERY } from '../store/tokens.ts'
import { dbSizeOf } from './db-size.ts'
import { authenticate } from './admission.ts'
import { hashKeys } from './hash-kv.ts'
import { numericId } from './members.ts'
import { method, withHeader, type Call, type Gateway, type Method, type Send } from './method.ts'

/** A health stream looks for a change of the status this often. */
const HEALTH_POLL_MS = 1_000
/** The size of the parts of a snapshot, well below the 4 MiB that gRPC clients accept by default. */
const SNAPSHOT_PART_BYTES = 256 * 1024
const SHA256_BYTES = 32

type Status = Encodable<typeof pb.StatusResponse>

export const clusterMethods: readonly Method[] = [
  method({
    name: '/etcdserverpb.Maintenance/Status',
    paths: ['/maintenance/status'],
    token: 'ignored',
    request: Empty,
    response: pb.StatusResponse,
    unary: async (call) => {
      const { access, leader } = call.gateway
      const isSecured = access.authMode() === 'closed'
      if (isSecured && call.token === '') throw noToken()
      if (!(await leader.isReachable())) return statusWithoutLeader(call)
      if (isSecured) await authenticate(call)
      return call.withStore((store) => statusOf(call, store))
    },
  }),
  method({
    name: '/etcdserverpb.Maintenance/Alarm',
    paths: ['/maintenance/alarm'],
    request: pb.AlarmRequest,
    response: pb.AlarmResponse,
    unary: withHeader(async (store, { action, alarm }, { gateway }) => {
      const isAsked = action === pb.ALARM_GET && alarm <= pb.ALARM_NO_SPACE
      if (action !== pb.ALARM_ACTIVATE)
        return { ...(await store.status()), alarms: isAsked ? await alarmsOf(gateway.access) : [] }
      throw new EtcdError(
        Code.UNIMPLEMENTED,
        'Coppice has no alarms to activate: run "coppice status" to see the problems of the cluster',
      )
    }),
  }),
  method({
    name: '/etcdserverpb.Maintenance/Defragment',
    paths: ['/maintenance/defragment'],
    request: Empty,
    response: HeaderOnly,
    unary: withHeader((store) => store.status()),
  }),
  method({
    name: '/etcdserverpb.Maintenance/Hash',
    paths: ['/maintenance/hash'],
    request: Empty,
    response: pb.HashResponse,
    unary: withHeader((store, _request, call) => hashKeys(call, store, 0)),
  }),
  method({
    name: '/etcdserverpb.Maintenance/HashKV',
    paths: ['/maintenance/hashkv'],
    request: pb.HashKvRequest,
    response: pb.HashKvResponse,
    unary: withHeader((store, { revision }, call) => hashKeys(call, store, revision)),
  }),
  method({
    name: '/etcdserverpb.Maintenance/Snapshot',
    paths: ['/maintenance/snapshot'],
    request: Empty,
    response: pb.SnapshotResponse,
    stream: (call, _requests, send) => {
      const { gateway } = call
      const version = minorVersionOf(gateway.version)
      return sendBackup(call, (part) => send({ header: gateway.header(undefined, 0), version, ...part }))
    },
  }),
  method({
    name: '/grpc.health.v1.Health/Check',
    paths: [],
    token: 'ignored',
    request: Empty,
    response: pb.HealthResponse,
    unary: async (call) => ({ status: await healthOf(call) }),
  }),
  method({
    name: '/grpc.health.v1.Health/Watch',
    paths: [],
    token: 'ignored',
    request: Empty,
    response: pb.HealthResponse,
    stream: async (call, _requests, send) => {
      for (let sent = 0; !call.signal.aborted; await sleep(HEALTH_POLL_MS)) {
        const status = await healthOf(call)
        if (status !== sent) await send({ status })
        sent = status
      }
    },
  }),
]

/** Only the config leader knows which members are full. If it does not say, the alarm has the member ID 0. */
async function alarmsOf(access: GroupAccess): Promise<{ memberId: bigint; alarm: number }[]> {
  if (alarmOf(access) === undefined) return []
  const liveness = await askLiveness(access.configServers(), access.connect)
  const { members = [], full = [] } = liveness?.groups[access.group] ?? {}
  const ids = full.filter((id) => members.includes(id)).map(numericId)
  return (ids.length > 0 ? ids : [0n]).map((memberId) => ({ memberId, alarm: pb.ALARM_NO_SPACE }))
}

async function healthOf({ gateway }: Call): Promise<number> {
  return (await whyNoReads(gateway.access)) === undefined ? pb.SERVING : pb.NOT_SERVING
}

async function statusOf({ gateway }: Call, store: Store): Promise<Status> {
  const { revision, nextIndex, sizeBytes } = await store.status()
  gateway.group.learn(store.clerk.configuration)
  const primary = (await gateway.group.configuration())?.members[0]
  const errors = (await alarmsOf(gateway.access)).map(({ memberId }) => `memberID:${memberId} alarm:NOSPACE `)
  const stats = gateway.access.stats()
  if (stats?.standbyProblem !== undefined) errors.push(stats.standbyProblem)
  // A standby reports how far its own copy reaches.
  const index = (stats?.standbyLagMs === undefined ? nextIndex : stats.commitIndex) - 1
  const log = { raftIndex: index, raftAppliedIndex: index, raftTerm: gateway.group.term }
  const leader = primary === undefined ? 0n : numericId(primary)
  const header = gateway.header(store, revision)
  return { header, leader, errors, ...log, ...storageOf(gateway, sizeBytes, usableBytesAt(gateway.access)) }
}

/**
 * Reports this replica's own copy of the state. A replica that is cut off cannot verify a token, so in a secured cluster
 * it reports no revision, and its sizes only to a caller whom it knows.
 */
async function statusWithoutLeader({ gateway, token }: Call): Promise<Status> {
  const { access } = gateway
  const caller = callerOf(access, token)
  const isSecured = access.authMode() === 'closed'
  const isKnown = !isSecured || access.rightsOf(caller) !== undefined
  const usableBytes = isKnown ? usableBytesAt(access) : undefined
  const problem = isKnown ? access.stats()?.standbyProblem : undefined
  const status = {
    header: gateway.header(undefined, 0),
    raftTerm: gateway.group.term,
    errors: [noLeader().message, ...(problem === undefined ? [] : [problem])],
    ...storageOf(gateway, isKnown ? (access.stats()?.machineBytes ?? 0) : 0, usableBytes),
  }
  if (isSecured) return status
  const answer = await gateway.readLocal(caller, STATUS_QUERY)
  if ('status' in answer) return status
  const { revision, body } = decodeEtcdReply(answer)
  const storage = storageOf(gateway, readStoreStatus(body).sizeBytes, usableBytes)
  const index = (access.stats()?.commitIndex ?? 1) - 1
  return {
    ...status,
    ...storage,
    raftIndex: index,
    raftAppliedIndex: index,
    header: gateway.header(undefined, revision),
  }
}

/** The disk space or memory that is left until writes are refused, if that is known. */
function usableBytesAt(access: GroupAccess): number | undefined {
  const stats = access.stats()
  return stats && usableBytesOf(stats)
}

/** Where no limit is known, the quota is the largest exact integer, because tools divide by it. */
function storageOf({ access, version }: Gateway, sizeBytes: number, usableBytes = Infinity): Status {
  const dbSize = dbSizeOf(sizeBytes)
  const dbSizeQuota = Math.min(dbSize + usableBytes, Number.MAX_SAFE_INTEGER)
  const storageVersion = minorVersionOf(version)
  return {
    version,
    storageVersion,
    downgradeInfo: {},
    dbSize,
    dbSizeInUse: dbSize,
    dbSizeQuota,
    isLearner: access.isStandby(),
  }
}

type SendPart = Send<Encodable<typeof pb.SnapshotResponse>>

/** Streams the backup file of this replica, which `coppice restore` reads. */
async function sendBackup({ gateway: { access }, token, from }: Call, send: SendPart): Promise<void> {
  const who = callerOf(access, token)
  const backup = await access.backup(who, { history: 'uncompacted' })
  if ('status' in backup && backup.status === 503) throw new EtcdError(Code.UNAVAILABLE, backup.words)
  let outcome: 'ok' | 'denied' | 'failed' = 'status' in backup ? 'denied' : 'failed'
  try {
    if ('status' in backup) throw permissionDenied(backup.words)
    await sendWithTrailer(backup, send)
    outcome = 'ok'
  } finally {
    access.audit(who, from, 'backup.download', outcome)
  }
}

async function sendWithTrailer(backup: AsyncIterable<Uint8Array>, send: SendPart): Promise<void> {
  const hash = createHash('sha256')
  let length = 0
  for await (const part of backup) {
    hash.update(part)
    length += part.length
    for (let at = 0; at < part.length; at += SNAPSHOT_PART_BYTES) {
      const blob = part.subarray(at, at + SNAPSHOT_PART_BYTES)
      // The file's size is not known in advance. This lower bound is 0 only in the last response.
      await send({ blob, remainingBytes: part.length - at - blob.length + SHA256_BYTES })
    }
  }
  // etcdctl keeps a snapshot only if it is a whole number of 512-byte sectors followed by their SHA-256.
  const padding = length % 512 === 0 ? EMPTY_BYTES : new Uint8Array(512 - (length % 512))
  await send({ blob: Buffer.concat([padding, hash.update(padding).digest()]) })
}
