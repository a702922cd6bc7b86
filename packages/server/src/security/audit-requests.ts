// Audits the HTTP requests that change a server's certificates, its authentication mode or the CAs of users.
import type { IncomingMessage, ServerResponse } from 'node:http'
import { actorOf, AuditLog } from '@coppice/monitoring'
import { ROUTES, type RoutePath, type RouteRule } from '@coppice/protocol/internal/routes'
import { certificatesIn, fingerprintOf, type CertificateName } from '@coppice/runtime'
import { urlOf, type ClientTrust, type Logger } from '@coppice/runtime/server'

type Audit = (request: IncomingMessage, response: ServerResponse, peer: CertificateName | undefined) => void

/**
 * Returns a function that records certificate requests in the audit log. `trustedCas` returns the fingerprints of the
 * CAs that the server currently trusts, and `clientTrust` what it requires of users.
 */
export function certificateAudit(
  id: string,
  dataDir: string,
  logger: Logger,
  trustedCas: () => readonly string[],
  clientTrust: () => ClientTrust,
): Audit {
  const log = new AuditLog(id, dataDir, () => logger)
  /** The trust of the last entry, so that concurrent requests record a change only once. */
  let recorded: ClientTrust | undefined
  return ({ url, socket }, response, peer) => {
    // Ignore the URL's query string, as the router does.
    const path = urlOf(url)?.pathname ?? ''
    const rule: Partial<RouteRule> = Object.hasOwn(ROUTES, path) ? ROUTES[path as RoutePath] : {}
    const action = rule.audit ?? rule.auditRefusals
    if (action === undefined) return
    const actor = actorOf({ peer, token: '' }, `${socket.remoteAddress}:${socket.remotePort}`)
    const before = clientTrust()
    response.once('finish', () => {
      const { statusCode } = response
      const after = clientTrust()
      // The change takes effect even if it cannot be stored.
      if (path === '/client-trust' && statusCode !== 403 && after !== before && after !== recorded) {
        recorded = after
        const details = {
          cas: certificatesIn(after.cas).map(fingerprintOf),
          requiresCertificate: after.requiresCertificate,
        }
        log.record({ group: 'main', actor, action: 'client-ca.change', outcome: 'ok', details })
      }
      if (statusCode === 200 && rule.audit !== undefined)
        log.record({ group: 'main', actor, action, outcome: 'ok', details: { cas: trustedCas() } })
      else if (statusCode === 403) log.record({ group: 'main', actor, action, outcome: 'denied' })
    })
  }
}
