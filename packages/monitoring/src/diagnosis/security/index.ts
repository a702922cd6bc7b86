// Finds problems with authentication: servers that accept unauthenticated clients, and certificates that expire soon.
import type { Finding } from '../finding.js'
import type { InspectedCluster } from '../view/inspection.js'
import { authModeFindings } from './auth-mode.js'
import { certificateFindings } from './certificates.js'
import { clientCertificateFindings } from './client-certificates.js'
import { storedTrustFindings } from './stored-trust.js'

export function securityFindings(looked: InspectedCluster): Finding[] {
  const { servers, atMs = 0 } = looked
  const certificates = servers.flatMap(({ id, certificate }) => (certificate ? { id, ...certificate } : []))
  return [
    ...authModeFindings(
      servers.map(({ id, address, authMode = null, lacking = 0 }) => ({ id, address, authMode, lacking })),
    ),
    ...certificateFindings(certificates, atMs),
    ...clientCertificateFindings(servers.flatMap(({ stats }) => stats ?? [])),
    ...storedTrustFindings(looked),
  ]
}
