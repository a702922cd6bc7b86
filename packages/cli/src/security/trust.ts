// Determines which CAs the command trusts when it verifies the certificates of servers.
import type { Trust } from '@coppice/runtime'
import type { Settings } from '../base/settings.js'
import { ownCredentials } from '../host/own-credentials.js'

/**
 * Uses the credentials of a server on this host, or else the CA in the cluster's URL. Returns undefined if neither is
 * known, as for an unsecured cluster.
 */
export function trustOf(settings: Settings): Trust | undefined {
  const { ca } = settings
  const credentials = ownCredentials(settings)
  if (credentials !== undefined) return { credentials }
  return ca === undefined ? undefined : { ca }
}
