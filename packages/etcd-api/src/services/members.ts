// The methods that concern the group's members: MemberList and MoveLeader.
import { createHash, randomUUID } from 'node:crypto'
import { connectAdmin } from '@coppice/clerk'
import type { Configuration, NodeId } from '@coppice/protocol'
import { isCertificateToken } from '@coppice/runtime'
import { Code, EtcdError, noLeader } from '../errors.ts'
import * as pb from '../schema/cluster.ts'
import { Empty, HeaderOnly } from '../schema/kv.ts'
import { method, type Call, type Gateway, type Method } from './method.ts'

/**
 * Derives a 64-bit number from a name. etcd identifies clusters and members by such numbers, whereas Coppice uses
 * names.
 */
export function numericId(name: string): bigint {
  return createHash('sha256').update(name).digest().readBigUInt64BE()
}

export const memberMethods: readonly Method[] = [
  method({
    name: '/etcdserverpb.Cluster/MemberList',
    paths: ['/cluster/member/list'],
    // Clients ask before they log in, and replace their endpoints with the answer.
    token: 'optional',
    request: Empty,
    response: pb.MemberListResponse,
    unary: async ({ gateway }) => {
      const { members, absent = [], standbys = [], servers } = await configurationAt(gateway)
      const scheme = gateway.access.authMode() === 'closed' ? 'https' : 'http'
      const voting = [...members, ...absent]
      const listed = [...new Set([...voting, ...standbys])].map((name) => {
        const urls = servers.filter(({ id }) => id === name).map(({ address }) => `${scheme}://${address}`)
        return { id: numericId(name), name, peerUrls: urls, clientUrls: urls, isLearner: !voting.includes(name) }
      })
      return { header: gateway.header(undefined, 0), members: listed }
    },
  }),
  method({
    name: '/etcdserverpb.Maintenance/MoveLeader',
    paths: ['/maintenance/transfer-leadership'],
    request: pb.MoveLeaderRequest,
    response: HeaderOnly,
    unary: async (call, { targetId }) => {
      const { gateway } = call
      const { members, absent = [] } = await configurationAt(gateway)
      if (members[0] !== gateway.access.id)
        throw new EtcdError(Code.FAILED_PRECONDITION, 'etcdserver: not leader', `the primary is ${members[0]}`)
      const target = [...members, ...absent].find((id) => numericId(id) === targetId)
      if (target === undefined) throw badTransferee(`no member has the ID ${targetId.toString(16)}`)
      await handOver(call, target)
      return { header: gateway.header(undefined, 0) }
    },
  }),
]

async function configurationAt({ group, leader }: Gateway): Promise<Configuration> {
  // A replica that has just started learns the configuration when it reaches the group.
  const known = (await group.configuration()) ?? (await leader.isReachable().then(() => group.configuration()))
  if (known === undefined) throw noLeader()
  return known
}

/** The config leader authorizes and audits the request, as it does for `coppice handover`. */
async function handOver({ gateway, token }: Call, to: NodeId): Promise<void> {
  const { configServers, group, dial, dialAsServer } = gateway.access
  const admin = connectAdmin(configServers(), { group, token }, isCertificateToken(token) ? dialAsServer : dial)
  try {
    const { ok, message } = await admin.handover(to, randomUUID())
    if (!ok) throw badTransferee(message)
  } finally {
    await admin.close()
  }
}

function badTransferee(details: string): EtcdError {
  return new EtcdError(Code.FAILED_PRECONDITION, 'etcdserver: bad leader transferee', details)
}
