// The table of the administrative HTTP routes on a server's port. Servers dispatch from it, and callers check replies
// against it. The etcd API has its own paths and its own authentication, and is not listed here.
import { machineCodeSchema } from '../formats/backup.ts'
import { successionMessageSchema } from '../identity/succession.ts'
import { processStatusSchema } from '../messages/with-clients.ts'
import type { AuditAction } from '../monitoring/audit-actions.ts'
import { liveness } from './cluster-replies.ts'
import type { Fitting, ReplySchema } from './reply-schema.ts'
import * as security from './security-replies.ts'
import * as server from './server-replies.ts'

/**
 * The callers that may use a route (PROTOCOL 10).
 *
 * - `anybody`: no credentials are needed. The handler may require a proof in the request.
 * - `readers`: in a secured cluster, any valid token, password or certificate.
 * - `admins`: in a secured cluster, a token with the scope admin, or a server's certificate. Only replicas serve these.
 * - `clusterAdmins`: like `admins`, but of all tokens only the one of `main` that is named admin.
 * - `operators`: in a secured cluster, a server's certificate, which an operator on its host also has.
 * - `servers`: a server's certificate, in every authentication mode.
 * - `configServers`: a config server's certificate, in every authentication mode.
 */
export type RouteAccess = 'anybody' | 'readers' | 'admins' | 'clusterAdmins' | 'operators' | 'servers' | 'configServers'

/** What holds for the requests to one path. */
export interface RouteRule {
  readonly for: RouteAccess
  /** Whether the token of `main` that is named admin may use the route of every group. */
  readonly isForClusterAdmin?: boolean
  /** Whether a user of the etcd API needs the role root. */
  readonly usersNeedRoot?: boolean
  /** Default: GET, which includes HEAD. */
  readonly method?: 'GET' | 'POST'
  /** Whether the response is a stream, which a HEAD request must not start. */
  readonly isStream?: boolean
  /** Whether the route is an action of the dashboard. It takes JSON, and no other web page may call it. */
  readonly isPageAction?: boolean
  /** Whether errors are sent as `{ "error": message }`, and not as plain text. */
  readonly hasJsonErrors?: boolean
  /** Whether a request carries a secret or the CA's key, so that only a config server may receive it. */
  readonly isOnlyToConfigServers?: boolean
  /** The action under which the audit log records every request. */
  readonly audit?: AuditAction
  /** The action under which it records only refusals, because the requests are routine. */
  readonly auditRefusals?: AuditAction
  /** The schema of a reply with status 200. A route without one sends text, a stream, or data for the dashboard. */
  readonly reply?: ReplySchema
}

const PUBLIC = { for: 'anybody' } as const
const READ = { for: 'readers' } as const
const PAGE_ACTION = { for: 'readers', method: 'POST', isPageAction: true } as const
const GROUP_CHANGE = { for: 'clusterAdmins', method: 'POST' } as const
const TLS = { method: 'POST', hasJsonErrors: true } as const
const CA = { ...TLS, isOnlyToConfigServers: true } as const

/** The routes by their paths. A path that ends in `*` stands for all others with that beginning. */
export const ROUTES = {
  // Probes.
  '/livez': PUBLIC,
  '/livez/serializable_read': PUBLIC,
  '/readyz': PUBLIC,
  '/readyz/data_corruption': PUBLIC,
  '/readyz/serializable_read': PUBLIC,
  '/readyz/linearizable_read': PUBLIC,
  '/readyz/non_learner': PUBLIC,
  '/readyz/current_copy': PUBLIC,

  // The state of a server.
  '/status': { ...READ, reply: processStatusSchema },
  '/stats': { ...READ, reply: server.stats },
  '/summary': { ...READ, reply: server.summary },
  '/metrics': READ,
  '/events': { ...READ, reply: server.events },
  '/history': { ...READ, reply: server.history },
  '/process': { ...READ, reply: server.vitals },
  '/formats': { ...READ, reply: server.formats },
  '/liveness': { ...READ, reply: liveness },

  // Callers and tokens. The list of clients names users.
  '/audit': { for: 'operators', reply: security.auditEntries },
  '/clients': { ...READ, usersNeedRoot: true, reply: security.knownClients },
  '/tokens': { for: 'admins', isForClusterAdmin: true, reply: security.tokens },

  // Backups and recovery. The handler of /succession believes only signed notices, and checks who dismisses a report.
  '/backup': { for: 'admins', isForClusterAdmin: true, isStream: true, audit: 'backup.download' },
  '/backup/code': { for: 'admins', isForClusterAdmin: true, reply: machineCodeSchema },
  '/backup/source': { ...READ, isForClusterAdmin: true, reply: server.backupSource },
  '/succession': { ...PUBLIC, method: 'POST', reply: successionMessageSchema },

  // The groups that a replica hosts.
  '/groups': { ...READ, reply: server.hostedGroups },
  '/groups/host': { ...GROUP_CHANGE, audit: 'group.host', reply: server.changedGroup },
  '/groups/upload': { ...GROUP_CHANGE, reply: server.changedGroup },
  '/groups/restore': { ...GROUP_CHANGE, audit: 'group.restore', reply: server.restoredGroup },
  '/groups/drop': { ...GROUP_CHANGE, audit: 'group.drop', reply: server.droppedGroup },

  // The data of a state machine. Each query and change runs with the caller's token.
  '/keys': READ,
  '/keys/change': { ...PAGE_ACTION, audit: 'key.change' },
  '/locks': READ,
  '/sessions': READ,
  '/queues': READ,
  '/queues/jobs': READ,
  '/queues/change': { ...PAGE_ACTION, audit: 'queue.change' },
  '/work': READ,
  '/work/cancel': { ...PAGE_ACTION, audit: 'work.cancel' },
  '/work/retry': { ...PAGE_ACTION, audit: 'work.retry' },

  // The dashboard. Its lists and changes are forwarded to a member, which audits them.
  '/': READ,
  '/page/*': READ,
  '/page/look': { ...READ, isStream: true },
  '/page/past': READ,
  '/page/keys': READ,
  '/page/keys/change': PAGE_ACTION,
  '/page/locks': READ,
  '/page/sessions': READ,
  '/page/queues': READ,
  '/page/queues/jobs': READ,
  '/page/queues/change': PAGE_ACTION,
  '/page/work': READ,
  '/page/work/cancel': PAGE_ACTION,
  '/page/work/retry': PAGE_ACTION,
  '/page/do': { ...PAGE_ACTION, audit: 'dashboard.action' },

  // A server's authentication mode, and what it requires of the certificates of users. Its TLS handshake reveals both.
  '/door': { ...PUBLIC, reply: security.securityState },
  '/client-ca': { ...PUBLIC, reply: security.clientTrust },

  // The steps of `coppice secure`. The first two take effect only while the server has no certificate.
  '/request': { ...TLS, for: 'anybody', reply: security.signingRequest },
  '/certificate': { ...TLS, for: 'anybody', audit: 'tls.enable', reply: security.securityState },
  '/close': { ...TLS, for: 'servers', audit: 'tls.enforce', reply: security.securityState },

  // The settings that servers exchange, and the renewal that each step of a CA rotation asks of every server.
  '/certificate-names': { ...TLS, for: 'servers', auditRefusals: 'certificate.names', reply: security.names },
  '/client-trust': { ...TLS, for: 'servers', auditRefusals: 'client-ca.replicate', reply: security.trustItems },
  '/renew-now': { ...TLS, for: 'configServers', audit: 'ca.rotate', reply: security.renewed },

  // The certificate authority. A request to one of the first three carries its proof: a join secret or a signature.
  // The primary records a successful join.
  '/dial-back': { ...CA, for: 'anybody', reply: security.dialedBack },
  '/join': { ...CA, for: 'anybody', auditRefusals: 'host.join', reply: security.joined },
  '/renew': { ...CA, for: 'anybody', auditRefusals: 'certificate.renew', reply: security.issued },
  '/reissue': { ...CA, for: 'servers', audit: 'certificate.renew', reply: security.issued },
  '/client-certificate': { ...CA, for: 'servers', reply: security.issued },
  '/authority': { ...CA, for: 'configServers', auditRefusals: 'ca.replicate', reply: security.authority },
} as const satisfies Record<string, RouteRule>

export type RoutePath = keyof typeof ROUTES
/** The paths whose replies have a schema. */
export type JsonPath = { [P in RoutePath]: (typeof ROUTES)[P] extends { reply: unknown } ? P : never }[RoutePath]
/** The reply of a path. */
export type ReplyOf<P extends JsonPath> = Fitting<(typeof ROUTES)[P]['reply']>
