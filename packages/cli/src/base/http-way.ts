// The trust and the credentials with which a command sends HTTP requests.
import type { HttpWay } from '@coppice/server/internal/base'
import { trustOf } from '@coppice/server/internal/security'
import type { Settings } from './settings.ts'

/**
 * Returns options that authenticate with the certificate of a server on this host, or with the token of the settings.
 */
export async function httpWayTo(settings: Settings): Promise<HttpWay> {
  const { reachOwnServers } = await import('../host/own-servers.ts')
  await reachOwnServers(settings)
  return { trust: trustOf(settings), reach: settings, token: settings.token, group: settings.group }
}
