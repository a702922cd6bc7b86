// Audits the HTTP requests that change a server's certificates or its authentication mode.
import type { IncomingMessage, ServerResponse } from 'node:http'
import { actorOf, AuditLog } from '@coppice/lookout'
import type { CertificateName } from '@coppice/runtime'
import { urlOf, type Logger } from '@coppice/runtime/server'

const ACTIONS: ReadonlyMap<string, string> = new Map([
  ['/certificate', 'tls.enable'],
  ['/close', 'tls.enforce'],
  // Each step of a CA rotation asks every server to renew its certificate.
  ['/renew-now', 'ca.rotate'],
])
/**
 * Servers request these paths routinely, so only refused requests are recorded here. A successful join is recorded by
 * the primary.
 */
const ROUTINE: ReadonlyMap<string, string> = new Map([
  ['/join', 'host.join'],
  ['/renew', 'certificate.renew'],
  ['/certificate-names', 'certificate.names'],
  ['/client-trust', 'client-ca.replicate'],
  ['/authority', 'ca.replicate'],
])

type Audit = (request: IncomingMessage, response: ServerResponse, peer: CertificateName | undefined) => void

/**
 * Returns a function that records certificate requests in the audit log. `trustedCas` returns the fingerprints of the
 * CAs that the server currently trusts.
 */
export function certificateAudit(
  id: string,
  dataDir: string,
  logger: Logger,
  trustedCas: () => readonly string[],
): Audit {
  const log = new AuditLog(id, dataDir, () => logger)
  return ({ url, socket }, response, peer) => {
    // Ignore the URL's query string, as the router does.
    const path = urlOf(url)?.pathname ?? ''
    const action = ACTIONS.get(path) ?? ROUTINE.get(path)
    if (action === undefined) return
    const actor = actorOf({ peer, token: '' }, `${socket.remoteAddress}:${socket.remotePort}`)
    response.once('finish', () => {
      const { statusCode } = response
      if (statusCode === 200 && ACTIONS.has(path))
        log.record({ group: 'main', actor, action, outcome: 'ok', details: { cas: trustedCas() } })
      else if (statusCode === 403) log.record({ group: 'main', actor, action, outcome: 'denied' })
    })
  }
}
