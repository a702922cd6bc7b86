// Determines which CAs the command trusts when it verifies the certificates of servers.
import type { Trust } from '@coppice/runtime'
import type { Settings } from '../base/settings.js'
import { credentialsIn } from '../host/own-credentials.js'

/**
 * Uses the credentials of a server on this host, or else the CA in the cluster's URL. Returns undefined if neither is
 * known, as for an unsecured cluster.
 */
export function trustOf({ config, data, dataGiven, ca }: Settings): Trust | undefined {
  // If the cluster was selected by its address, ignore the default data directory, which may belong to another cluster.
  const credentials = config === undefined || dataGiven ? credentialsIn(data) : undefined
  if (credentials !== undefined) return { credentials }
  return ca === undefined ? undefined : { ca }
}
