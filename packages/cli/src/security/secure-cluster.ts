// Secures a running cluster from the host of a config server, whose directory stores the CA. First every server gets a
// certificate and accepts both plain and TLS connections; then the servers start to require TLS. Each step checks the
// current state, so it can be repeated.
import type { Authority } from '@coppice/server/authority'
import { parseHostPort } from '@coppice/protocol'
import type { ConfigState } from '@coppice/protocol'
import { certificatesIn, fingerprintOf, type Credentials } from '@coppice/runtime'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import { securityAnswerSchema, requestIn, requestSchema } from '@coppice/server/internal/security'
import { askSecurity, askOpen } from './ask-security.js'
import type { ReportedAuthMode } from './ask-security.js'

/** A server and its authentication mode. */
export interface ServerAuthMode {
  readonly id: string
  readonly address: string
  readonly role: 'config' | 'replica'
  readonly authMode: ReportedAuthMode
}

const POLL_MS = 100
/** The timeout for a server to switch to TLS, which it does as soon as it has sent its response. */
const SWITCH_MS = 10_000

export function authModesOf({ configServers, servers }: ConfigState): Promise<ServerAuthMode[]> {
  const all = [
    ...configServers.map((server) => ({ ...server, role: 'config' as const })),
    ...servers.map((server) => ({ ...server, role: 'replica' as const })),
  ]
  return Promise.all(
    all.map(async ({ id, address, role }) => ({ id, address, role, authMode: await askSecurity(address) })),
  )
}

/** Whether one of the unsecured config servers runs with this data directory. */
export async function isDirectoryOfOne(dataDir: string, authModes: readonly ServerAuthMode[]): Promise<boolean> {
  const open = authModes.filter(({ role, authMode }) => role === 'config' && isOpen(authMode))
  const requests = await Promise.all(open.map(({ address }) => requestOf(address)))
  const here = requestIn(dataDir)
  return here !== undefined && requests.includes(here)
}

/** Issues a certificate to each unsecured server. */
export async function certifyAll(
  authority: Authority,
  authModes: readonly ServerAuthMode[],
  onDone: (id: string) => void,
): Promise<void> {
  const own = certificatesIn(authority.roots).map(fingerprintOf)
  for (const { id, address, role, authMode } of authModes) {
    if (typeof authMode !== 'string' && authMode.ca.length > 0 && !authMode.ca.some((each) => own.includes(each)))
      throw new ExitError(
        EXIT.conditionNotMet,
        `${id} trusts another CA (${authMode.ca.join()}): stop that server, rename the "tls" subdirectory of its data directory, and start the server again`,
      )
    if (!isOpen(authMode)) continue
    const chain = await authority.issue(await requestOf(address), { role, id }, [parseHostPort(address)!.host])
    await askOpen(address, '/certificate', { chain, roots: authority.roots }, securityAnswerSchema)
    await switched(id, address)
    onDone(id)
  }
}

/** Makes each server that still accepts plain connections require TLS. */
export async function closeAll(
  credentials: Credentials,
  authModes: readonly ServerAuthMode[],
  onDone: (id: string) => void,
): Promise<void> {
  const { askServer } = await import('@coppice/server/authority')
  for (const { id, address, authMode } of authModes) {
    if (typeof authMode === 'string' || authMode.door !== 'both') continue
    await askServer(address, { credentials }, '/close', {}, securityAnswerSchema).catch((error: Error) => {
      throw new ExitError(EXIT.error, error.message)
    })
    onDone(id)
  }
}

export function isOpen(authMode: ReportedAuthMode): boolean {
  return typeof authMode !== 'string' && authMode.door === 'open'
}

async function requestOf(address: string): Promise<string> {
  return (await askOpen(address, '/request', {}, requestSchema)).request
}

async function switched(id: string, address: string): Promise<void> {
  const deadline = performance.now() + SWITCH_MS
  while (isOpen(await askSecurity(address))) {
    if (performance.now() > deadline)
      throw new ExitError(EXIT.error, `${id} has its certificate, but does not accept TLS yet`)
    await new Promise((resolve) => setTimeout(resolve, POLL_MS))
  }
}
