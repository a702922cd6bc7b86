// The HTTP interface of one server: it routes requests, authorises them, and keeps the events, history and
// audit log that it serves.
import type { Configuration, Liveness } from '@coppice/protocol'
import { OPERATOR_TOKEN, type EntryAge } from '@coppice/protocol/internal/helpers'
import { wallMs } from '@coppice/runtime'
import { NEEDS_CERTIFICATE, isServer, identityOf } from '@coppice/runtime/internal/helpers'
import type {
  ClientObserver,
  Http2Connection,
  Logger,
  ObservedClient,
  OnRequest,
  CallerCredentials,
  WebSocketOffer,
  AttachMonitor,
  ServerMonitor,
} from '@coppice/runtime/server'
import {
  HttpError,
  requireOwnPage,
  router,
  statusOf,
  urlOf,
  HTTP2_PATH,
  routesOf,
  type Exchange,
  type Route,
  type ObservedServer,
} from '@coppice/runtime/server'
import { itself, configurationOf } from './ask-itself.ts'
import { actorOf } from './audit/audit-entry.ts'
import { AuditLog, type NewAuditEntry } from './audit/audit-log.ts'
import { Auditor } from './audit/auditor.ts'
import { ClientRegistry } from './audit/client-registry.ts'
import { summaryRoute, type Memory } from './cluster/summary.ts'
import { EpochCounts } from './metrics/epoch-counts.ts'
import { EventRing } from './events/event-ring.ts'
import { shownAcrossGroups, shownTo } from './metrics/hidden-names.ts'
import { statsOf, type ServerStats } from './metrics/stats.ts'
import { EpochTimes } from './history/epoch-times.ts'
import { Sampler } from './history/sampler.ts'
import { pageRoutes } from './dashboard-api/routes.ts'
import { auditRoute, tokensRoute } from './routes/audit.ts'
import { backupRoute } from './routes/backup.ts'
import { eventsRoute } from './routes/events.ts'
import { formatsRoute } from './routes/formats.ts'
import { LIVE_ROUTES, readyRoutes } from './routes/health.ts'
import { historyRoute } from './routes/history.ts'
import { livenessOf, livenessRoute } from './routes/liveness.ts'
import { metricsRoute } from './routes/metrics.ts'
import { processRoute } from './routes/process.ts'
import { statusRoute, backupSourceRoute } from './routes/status.ts'
import { addressOf, lacksCertificate, passwordIn, reachesAllGroups, refusalOf, shownBy } from './http/callers.ts'
import { LoginFailed, Users } from './http/users.ts'

/** Gives a server its HTTP interface. */
export const attachMonitor: AttachMonitor = (server) => new Monitor(server)

/** The HTTP interface of one server, or of one group in a process that hosts several. */
class Monitor implements ServerMonitor {
  readonly requests: OnRequest
  readonly #server: ObservedServer
  /** The Monitor of this process's first group. That instance owns the audit log and the client registry. */
  readonly #first: Monitor
  readonly #additionalGroups = new Set<Monitor>()
  readonly #audit: AuditLog
  readonly #clients: ClientRegistry
  readonly #memory: Memory
  readonly #users: Users
  readonly #epochs = new EpochCounts()
  /**
   * The server's original logger, which does not copy entries to `/events`. Audit entries go to this logger, because
   * not every reader of `/events` may see them.
   */
  #logger: Logger | undefined
  #backupAtMs: number | undefined

  /** For an additional group, `first` is the Monitor of the process's first group. */
  constructor(server: ObservedServer, first?: Monitor) {
    this.#server = server
    this.#first = first ?? this
    if (first === undefined) {
      this.#audit = new AuditLog(server.id, server.dataDir, () => this.#logger)
      this.#clients = new ClientRegistry(server.dataDir, (message) => this.#logger?.warn(message))
    } else {
      this.#audit = first.#audit
      this.#clients = first.#clients
      first.#additionalGroups.add(this)
    }
    const events = new EventRing(server.role === 'replica' ? server.group : undefined)
    const hosted = (): ObservedServer[] => [this.#first, ...this.#first.#additionalGroups].map((each) => each.#server)
    this.#memory = { events, epochs: new EpochTimes(server.group), sampler: new Sampler(server), hosted }
    this.#users = new Users(server)
    const routes = this.#routes()
    const requests = router(routes, (route, exchange) => this.#answer(route, exchange))
    const http2 = (connection: Http2Connection): boolean => {
      const taking = routes.get(HTTP2_PATH)?.http2?.(connection)
      taking?.catch((error: unknown) => connection.socket.destroy(error as Error))
      return taking !== undefined
    }
    const webSocket = (offer: WebSocketOffer): boolean => {
      const url = urlOf(offer.request.url)
      const route = url && routes.get(url.pathname)
      if (route?.webSocket === undefined) return false
      if (groupElsewhere(server, url!) !== undefined) offer.refuse(404, 'this server does not host that group')
      else route.webSocket(offer).catch((error: unknown) => offer.request.socket.destroy(error as Error))
      return true
    }
    this.requests = Object.assign(requests, { http2, webSocket })
  }

  readonly forGroup: AttachMonitor = (server) => new Monitor(server, this)

  hearing(logger: Logger): Logger {
    this.#logger = logger
    const recordingLogger = this.#memory.epochs.hearing(this.#memory.events.hearing(logger))
    return {
      ...recordingLogger,
      event: (name, fields = {}) => {
        recordingLogger.event(name, fields)
        this.#epochs.onEvent(name, fields)
      },
    }
  }

  beat(): void {
    this.#memory.sampler.beat()
  }

  liveness(): Promise<Liveness | undefined> {
    return livenessOf(this.#server)
  }

  configuration(): Promise<Configuration | undefined> {
    return configurationOf(this.#server)
  }

  entryAge(index: number): EntryAge | undefined {
    return this.#memory.sampler.entryAge(index)
  }

  readonly observe = (client: ObservedClient): ClientObserver =>
    new Auditor(client, (entry) => this.#record(entry), this.#clients)

  /**
   * For the first group, saves the times at which tokens were last used. For an additional group, removes the group
   * from the process's metrics.
   */
  close(): void {
    if (this.#first === this) this.#clients.save()
    else this.#first.#additionalGroups.delete(this)
  }

  #routes(): ReadonlyMap<string, Route> {
    const server = this.#server
    const memory = this.#memory
    const statsFor = (who: CallerCredentials): ServerStats => shownTo(who, server, this.#stats())
    const additional = (): Monitor[] => [...this.#additionalGroups]
    const hosted = (): ObservedServer[] => [server, ...additional().map((each) => each.#server)]
    const own = routesOf({
      '/formats': formatsRoute(hosted),
      '/status': statusRoute(server),
      '/stats': ({ who }) => statsFor(who),
      '/summary': summaryRoute(server, memory),
      '/metrics': metricsRoute(
        statsFor,
        (who) => Promise.all(additional().map((each) => shownAcrossGroups(who, server, each.#server, each.#stats()))),
        server.foreignMetrics,
      ),
      '/events': eventsRoute(server, memory.events),
      '/backup': backupRoute(server, () => (this.#backupAtMs = wallMs())),
      '/backup/source': backupSourceRoute(server),
      '/history': historyRoute(memory.sampler),
      '/process': processRoute(server),
      '/liveness': livenessRoute(server),
      '/audit': auditRoute(this.#audit),
      '/clients': ({ who }) => this.#clients.knownIn(reachesAllGroups(who, server, []) ? undefined : who.group),
      '/tokens': tokensRoute(server),
    })
    return new Map([
      ...LIVE_ROUTES,
      ...readyRoutes(server, hosted),
      ...own,
      ...pageRoutes(server, memory),
      ...(server.routes ?? []),
    ])
  }

  #stats(): ServerStats {
    // One backup schedule covers all groups of the process.
    const scheduled = this.#first.#server.supervisor?.backups?.()?.lastSuccessAtMs
    const known = [this.#backupAtMs, this.#server.supervisor?.backupAtMs?.(), scheduled].filter(
      (atMs) => atMs !== undefined,
    )
    return statsOf(this.#server, this.#epochs.stats, known.length === 0 ? undefined : Math.max(...known))
  }

  recordCall(
    who: CallerCredentials,
    from: string,
    action: NewAuditEntry['action'],
    outcome: NewAuditEntry['outcome'],
    details = {},
  ): void {
    this.#record({ group: who.group, actor: actorOf(who, from), action, outcome, details })
  }

  #record(entry: NewAuditEntry): void {
    const { fingerprint } = entry.actor
    const name = fingerprint === undefined ? undefined : this.#server.tokens?.nameOf(fingerprint)
    this.#audit.record(name === undefined ? entry : { ...entry, actor: { ...entry.actor, name } })
  }

  /** Whether a caller of an additional group has the operator's token of the group `main`. */
  async #isClusterAdmin(who: CallerCredentials): Promise<boolean> {
    const { group, tokens, authMode } = this.#first.#server
    const inMain = { ...who, group }
    if (this.#first === this || authMode() !== 'closed' || tokens?.clusterRoleOf(inMain) !== 'operator') return false
    return (await tokens.refusalOf(inMain)) === undefined
  }

  /** Rejects unless a caller who may read also has the further rights that the route requires. */
  async #requireRights(route: Route, who: CallerCredentials): Promise<void> {
    const { id, tokens, authMode } = this.#server
    if (route.for === 'admins' || route.for === 'clusterAdmins') {
      if (tokens === undefined) throw new HttpError(404, `${id} is not a replica, so it stores neither data nor tokens`)
      const refusal = await tokens.refusalOf(who)
      if (refusal !== undefined) throw new HttpError(refusal.status, refusal.words)
    }
    if (authMode() !== 'closed') return
    if (route.for === 'clusterAdmins' && !reachesAllGroups(who, this.#server, ['operator']))
      throw new HttpError(403, `this request needs the token named ${OPERATOR_TOKEN}, or a host's certificate (--data)`)
    if (route.for === 'operators' && !isServer(who))
      throw new HttpError(403, 'this request works only on a host of the cluster, with --data')
    if (route.usersNeedRoot === true && identityOf(who).kind === 'user') await this.#users.requireRoot(who)
  }

  /** Authorises a request, runs its route and audits the outcome. */
  async #answer(route: Route, exchange: Exchange): Promise<void> {
    const { request, response, url, asker } = exchange
    const server = this.#server
    let who = shownBy(request, asker, server, groupOf(server, url))
    const from = addressOf(request)
    let actsAsServer = false
    const details: Record<string, unknown> = { path: url.pathname }
    const audit = (status: number): void => {
      if (route.auditsItself === true) return
      const isDenied = status === 401 || status === 403
      // Record denials always, and other outcomes only for audited routes. Skip status 503, which is sent before the
      // caller is authorised and before anything is done.
      if (!isDenied && (route.audit === undefined || status === 503)) return
      const outcome = isDenied ? 'denied' : status < 400 ? 'ok' : 'failed'
      const group = who.group.slice(0, MAX_NAME_CHARS)
      this.#record({ group, actor: actorOf(who, from), action: route.audit ?? 'request', outcome, details })
    }
    try {
      if (route.for !== 'anybody') {
        if (!asker.byOwnName && server.authMode() !== 'closed')
          throw new HttpError(403, unknownHost(request.headers.host))
        if (server.authMode() === 'closed' && !isServer(who)) {
          if (lacksCertificate(request, who)) throw new HttpError(401, NEEDS_CERTIFICATE)
          const login = passwordIn(request)
          if (login !== undefined)
            who = { ...who, peer: undefined, token: await this.#users.logIn(who.group, login, from) }
        }
        const refusal = await refusalOf(who, server)
        actsAsServer = refusal !== undefined && route.isForClusterAdmin === true && (await this.#isClusterAdmin(who))
        if (refusal !== undefined && !actsAsServer) throw new HttpError(refusal.status, refusal.words)
        asker.authenticated?.()
        if (server.authMode() === 'closed' && !isServer(who))
          this.#clients.visit({ group: who.group, actor: actorOf(who, from), trusts: null })
      }
      if (route.isPageAction === true) requireOwnPage(exchange)
      const other = groupElsewhere(server, url)
      // Reject a request for a group that is not hosted here, except on /livez, which reports on the whole process.
      if (other !== undefined && !LIVE_ROUTES.has(url.pathname))
        throw new HttpError(404, `${server.id} does not host group ${other}`)
      const caller = actsAsServer ? itself(server) : who
      await this.#requireRights(route, caller)
      await route.answer({
        request,
        response,
        url,
        who: caller,
        auditDetails: details,
        authenticated: asker.authenticated,
      })
    } catch (error) {
      if (!(error instanceof LoginFailed)) audit(statusOf(error))
      throw error
    }
    audit(response.statusCode)
  }
}

/**
 * The maximum length of a group name in an audit entry. A limit is needed because the name comes from the caller's URL.
 */
const MAX_NAME_CHARS = 64

/**
 * Returns the group that a request concerns. On a config server, the query parameter `group` can select any group. On a
 * replica, each HTTP interface serves one fixed group.
 */
function groupOf({ role, group }: ObservedServer, url: URL): string {
  return (role === 'config' ? url.searchParams.get('group') : null) ?? group
}

/** Returns the name of the requested group if this server does not host that group; otherwise undefined. */
function groupElsewhere({ role, group }: ObservedServer, { searchParams }: URL): string | undefined {
  const asked = searchParams.get('group') ?? group
  return role === 'config' || asked === group ? undefined : asked
}

function unknownHost(host = ''): string {
  return `this server does not know the host name ${host}: use its address, or start it with --allow-origin http://${host}`
}
