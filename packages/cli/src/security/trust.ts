// Whom the command believes when it looks at the certificates of servers.
import type { Trust } from '@coppice/runtime'
import type { Settings } from '../base/settings.js'
import { credentialsIn } from '../host/own-credentials.js'

/**
 * By the certificate of a server on this machine, or else by the CA in the cluster's address.
 * undefined: neither is known, as of an open cluster.
 */
export function trustOf({ config, data, dataGiven, ca }: Settings): Trust | undefined {
  // A default directory says nothing about a cluster that is named.
  const credentials = config === undefined || dataGiven ? credentialsIn(data) : undefined
  if (credentials !== undefined) return { credentials }
  return ca === undefined ? undefined : { ca }
}
