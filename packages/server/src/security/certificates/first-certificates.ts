// Creates a cluster's CA on its first config server, and issues the certificates of that host.
import { randomBytes } from 'node:crypto'
import { Credentials, type AuthMode } from '@coppice/runtime'
import { ExitError, EXIT, messageOf } from '../../base/exit.ts'

export interface FirstServer {
  readonly role: 'config' | 'replica'
  readonly id: string
  /** Names or IP addresses where it listens. */
  readonly hosts: readonly string[]
  readonly dataDir: string
}

/**
 * Creates the CA and issues a certificate for each server. `servers[0]` must be the config server that stores the CA.
 * `names` become additional names of all certificates of the cluster.
 */
export async function certify(
  servers: readonly FirstServer[],
  authMode: AuthMode,
  names: readonly string[] = [],
): Promise<Credentials[]> {
  const { Authority } = await import('../authority/ca/authority.ts')
  const { changedNames, storeNames } = await import('../authority/settings/names.ts')
  const { newRequest } = await import('../authority/x509/request.ts')
  for (const { dataDir } of servers) storeNames(dataDir, changedNames([], names))
  const authority = await Authority.create(servers[0]!.dataDir, randomBytes(8).toString('hex'))
  return Promise.all(
    servers.map(async ({ role, id, hosts, dataDir }) => {
      const { key, request } = await newRequest()
      const chain = await authority.issue(request, { role, id }, hosts)
      return Credentials.write(dataDir, { key, chain, roots: authority.roots, authMode })
    }),
  )
}

/** Throws a usage error unless a certificate can carry these names. */
export async function checkTlsSan(names: readonly string[]): Promise<void> {
  const { changedNames } = await import('../authority/settings/names.ts')
  try {
    changedNames([], names)
  } catch (error) {
    throw new ExitError(EXIT.usage, `--tls-san: ${messageOf(error)}`)
  }
}
