// Finds problems with authentication: servers that accept unauthenticated clients, and certificates that expire soon.
import type { ServerStats } from '@coppice/lookout'
import {
  authModeFindings,
  certificateFindings,
  clientCertificateFindings,
  type Finding,
  type SeenCertificate,
} from '@coppice/lookout/diagnostics'
import type { Trust } from '@coppice/runtime'
import { authModeNameOf } from '@coppice/server/internal/security'
import { httpWayTo } from '../base/ask-http.js'
import { askServers, type Server } from '../base/ask-servers.js'
import { wayTo } from '../base/context.js'
import type { Settings } from '../base/settings.js'
import { authModeAt } from '../security/ask-security.js'
import { trustOf } from '../security/trust.js'
import type { View } from './inspect-cluster.js'

export async function admission(settings: Settings, { servers }: View): Promise<Finding[]> {
  const trust = trustOf(settings)
  const { options, dial } = await wayTo(settings)
  const { ca, token } = options
  // The servers count this command's own connection among their unauthenticated clients, so subtract it.
  const own = dial !== undefined || (ca !== undefined && token !== undefined) ? 0 : 1
  const answering = servers.filter(({ status }) => status !== undefined)
  const [authModes, certificates, stats] = await Promise.all([
    Promise.all(
      answering.map(async ({ id, address, status }) => {
        const lacking = Math.max((status?.lacking ?? 0) - own, 0)
        const mode = await authModeAt(address, ca === undefined ? undefined : { ca }, settings)
        return { id, address, authMode: mode === null ? null : authModeNameOf(mode), lacking }
      }),
    ),
    trust === undefined ? [] : shownCertificates(servers, trust),
    askServers<ServerStats>(trust === undefined ? [] : answering, '/stats', await httpWayTo(settings)),
  ])
  return [
    ...authModeFindings(authModes),
    ...certificateFindings(certificates, Date.now()),
    ...clientCertificateFindings(stats.answers.map(({ value }) => value)),
  ]
}

export async function shownCertificates(servers: readonly Server[], trust: Trust): Promise<SeenCertificate[]> {
  const { shownCertificate } = await import('@coppice/authority')
  const seen = await Promise.all(
    servers.map(async ({ id, address }) => {
      // Servers that do not respond are reported elsewhere.
      const certificate = await shownCertificate(address, trust).catch(() => undefined)
      return certificate === undefined ? [] : [{ id, ...certificate }]
    }),
  )
  return seen.flat()
}
