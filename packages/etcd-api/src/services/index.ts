// The table of all methods, and the parts that their calls share.
import type { GroupAccess, ReadAs } from '@coppice/replica/server'
import { Passwords } from '../auth/passwords.ts'
import { Users } from '../auth/users.ts'
import { Connections } from '../store/connections.ts'
import { GroupView } from '../store/group-view.ts'
import { KeepAlives } from '../store/keep-alives.ts'
import { LeaderMonitor } from '../store/leader-monitor.ts'
import { StandbyCopy } from '../store/standby-copy.ts'
import { Tokens } from '../store/tokens.ts'
import { authMethods } from './auth.ts'
import { clusterMethods } from './cluster.ts'
import { concurrencyMethods } from './concurrency.ts'
import { kvMethods } from './kv.ts'
import { leaseMethods } from './lease.ts'
import { memberMethods, numericId } from './members.ts'
import type { Gateway, Method } from './method.ts'

export const METHODS: readonly Method[] = [
  ...kvMethods,
  ...leaseMethods,
  ...concurrencyMethods,
  ...memberMethods,
  ...clusterMethods,
  ...authMethods,
]

/** All groups of a process share one limit for hashing. */
const passwords = new Passwords()

export function createGateway(access: GroupAccess, readLocal: ReadAs, version: string): Gateway {
  const tokens = new Tokens(access)
  const leader = new LeaderMonitor(access)
  const copy = new StandbyCopy(access, leader)
  const connections = new Connections(access, tokens, copy)
  const memberId = numericId(access.id)
  const group = new GroupView(access)
  let cluster = { name: '', id: numericId('') }
  return {
    access,
    readLocal,
    connections,
    keepAlives: new KeepAlives(),
    tokens,
    users: new Users(access, readLocal),
    passwords,
    leader,
    copy,
    group,
    version,
    header: (store, revision) => {
      const name = access.clusterId()
      if (name !== cluster.name) cluster = { name, id: numericId(name) }
      group.learn(store?.clerk.configuration)
      copy.onReturned(revision, store?.isStale === false)
      return { clusterId: cluster.id, memberId, revision, raftTerm: group.term }
    },
  }
}
