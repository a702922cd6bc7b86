// @coppice/etcd-api: etcd's gRPC and JSON APIs at the port of each replica that hosts the key-value store.
import type { ClerkLike } from '@coppice/clerk/core'
import { HTTP2_PATH, sendJson, type Route } from '@coppice/lookout'
import { withRoutes, type GroupAccess, type GroupParts, type ReadAs } from '@coppice/replica/server'
import type { Servers } from './gateway.js'
import type { EtcdImport, EtcdSource } from './import/types.js'
import { ETCD_CLUSTER_VERSION, ETCD_VERSION, JSON_PATHS } from './paths.js'
import { UNSUPPORTED_PATHS } from './services/unsupported.js'

export type { EtcdImport, EtcdSource }

/** Clients choose among these prefixes by the version that they expect. */
const PREFIXES = ['/v3', '/v3beta', '/v3alpha']

const noLocalReads: ReadAs = async () => ({ status: 503, words: 'this server cannot hash its own copy of the keys' })

/**
 * Returns the routes of the API for a replica that hosts the store. `readLocal` queries that replica's own state,
 * which only HashKV needs.
 */
export function etcdRoutes(access: GroupAccess, readLocal: ReadAs = noLocalReads): ReadonlyMap<string, Route> {
  let loading: Promise<Servers> | undefined
  const servers = (): Promise<Servers> =>
    (loading ??= import('./gateway.js').then(({ createServers }) => createServers(access, readLocal)))
  const routes = new Map<string, Route>()
  for (const path of [...JSON_PATHS, ...UNSUPPORTED_PATHS]) {
    const route: Route = { for: 'anybody', method: 'POST', answer: async (call) => (await servers()).json(path, call) }
    for (const prefix of PREFIXES) routes.set(prefix + path, route)
  }
  routes.set('/version', {
    for: 'anybody',
    answer: ({ response }) => sendJson(response, { etcdserver: ETCD_VERSION, etcdcluster: ETCD_CLUSTER_VERSION }),
  })
  routes.set('/health', {
    for: 'anybody',
    answer: async ({ response }) => {
      const reason = await access.whyNotReady()
      sendJson(
        response,
        { health: String(reason === undefined), reason: reason ?? '' },
        reason === undefined ? 200 : 503,
      )
    },
  })
  routes.set(HTTP2_PATH, {
    for: 'anybody',
    answer: ({ response }) => void response.writeHead(400).end(),
    http2: async (connection) => (await servers()).grpc(connection),
  })
  return routes
}

/** Returns the parts of a key-value group with this API added to their routes. */
export function withEtcdApi<Parts extends Pick<GroupParts, 'routes' | 'shows'>>(parts: Parts): Parts {
  const own = parts.routes ?? parts.shows
  return withRoutes(parts, (read, access) => new Map([...(own?.(read, access) ?? []), ...etcdRoutes(access, read)]))
}

/**
 * Copies the keys and leases of a running etcd cluster into an empty group. Keys keep their revisions and versions,
 * and the group continues above the revision of the source. Rejects if the group already has keys.
 */
export async function importFromEtcd(clerk: ClerkLike, source: EtcdSource): Promise<EtcdImport> {
  return (await import('./import/copy.js')).copyFromEtcd(clerk, source)
}
