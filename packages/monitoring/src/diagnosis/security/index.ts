// Finds problems with authentication: servers that accept unauthenticated clients, and certificates that expire soon.
import type { Finding } from '../finding.ts'
import type { InspectedCluster } from '../view/inspection.ts'
import { authModeFindings } from './auth-mode.ts'
import { certificateFindings } from './certificates.ts'
import { clientCertificateFindings } from './client-certificates.ts'
import { storedTrustFindings } from './stored-trust.ts'
import { commandOf, targetOf } from '../remedies.ts'

export function securityFindings(looked: InspectedCluster): Finding[] {
  const { servers, atMs = 0 } = looked
  const certificates = servers.flatMap(({ id, certificate }) => (certificate ? { id, ...certificate } : []))
  return [
    ...authModeFindings(
      servers.map(({ id, address, authMode = null, lacking = 0 }) => ({ id, address, authMode, lacking })),
      looked.options,
    ),
    ...certificateFindings(certificates, atMs),
    ...clientCertificateFindings(
      servers.flatMap(({ stats }) => stats ?? []),
      (args) => commandOf(targetOf(looked), args, looked.state?.group),
    ),
    ...storedTrustFindings(looked),
  ]
}
