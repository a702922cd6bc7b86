// Secures a running cluster from the host of a config server, whose directory stores the CA. First every server gets a
// certificate and accepts both plain and TLS connections; then the servers start to require TLS. Each step checks the
// current state, so it can be repeated.
import { randomBytes } from 'node:crypto'
import { parseHostPort } from '@coppice/protocol'
import type { ConfigState } from '@coppice/protocol'
import { certificatesIn, fingerprintOf, Credentials, type AuthMode } from '@coppice/runtime'
import { ExitError, EXIT } from '../../base/exit.ts'
import { note } from '../../base/note.ts'
import type { Operator } from '../../base/operator.ts'
import { deadlineIn, poll } from '../../base/poll.ts'
import type { Authority } from '../authority/ca/authority.ts'
import { urlOf } from '../tokens/cluster-url.ts'
import { firstToken } from '../tokens/first-secrets.ts'
import { askSecurity, askOpen, isOpen, type ServerAuthMode } from './ask-security.ts'
import { requestIn } from './pending-request.ts'
import { refuseLosses } from './reasons-to-wait.ts'
import { printedCommand } from '../../base/printed-command.ts'

const TIMEOUT_MS = 30_000
const POLL_MS = 100
/** The timeout for a server to switch to TLS, which it does as soon as it has sent its response. */
const SWITCH_MS = 10_000

/**
 * The first step. `dataDir` is that of a config server on this host. `token` is the cluster's first token, unless it has
 * one already. `silent` has the ids of the servers that did not answer.
 */
export async function secureCluster(
  operator: Operator,
  dataDir: string,
): Promise<{ url: string; token: string | undefined; silent: string[]; authMode: AuthMode }> {
  const had = Credentials.open(dataDir)
  const authModes = await operator.withAdmin(TIMEOUT_MS, async (admin) => authModesOf((await admin.getGroup()).state))
  if (had === undefined && !(await isDirectoryOfOne(dataDir, authModes)))
    throw new ExitError(
      EXIT.usage,
      `--data: ${dataDir} is not the directory of a config server that runs on this host; the cluster's CA must be stored in such a directory`,
    )
  const { Authority } = await import('../authority/ca/authority.ts')
  const authority =
    had === undefined ? await Authority.create(dataDir, randomBytes(8).toString('hex')) : await Authority.open(dataDir)
  if (had !== undefined) authority.requireIssuerOf(had.chain)
  await certifyAll(authority, authModes)
  const credentials = Credentials.open(dataDir)!
  const token = await operator.withAdmin(TIMEOUT_MS, firstToken)
  const url = urlOf(operator.configAddresses(), credentials)
  const silent = authModes.filter(({ authMode }) => authMode === 'silent').map(({ id }) => id)
  return { url, token, silent, authMode: credentials.authMode }
}

/** The second step. Without `force`, it changes nothing if servers or clients would be locked out. */
export async function enforceSecurity(operator: Operator, dataDir: string, force: boolean): Promise<void> {
  const credentials = Credentials.open(dataDir)
  if (credentials === undefined)
    throw new ExitError(
      EXIT.conditionNotMet,
      `this cluster has no certificates yet: run "${printedCommand('secure')}" without --enforce first`,
    )
  await operator.withAdmin(TIMEOUT_MS, async (admin) => {
    const authModes = await authModesOf((await admin.getGroup()).state)
    if (!force) await refuseLosses(admin, authModes)
    await closeAll(credentials, authModes)
  })
}

function authModesOf({ configServers, servers }: ConfigState): Promise<ServerAuthMode[]> {
  const all = [
    ...configServers.map((server) => ({ ...server, role: 'config' as const })),
    ...servers.map((server) => ({ ...server, role: 'replica' as const })),
  ]
  return Promise.all(
    all.map(async ({ id, address, role }) => ({ id, address, role, authMode: await askSecurity(address) })),
  )
}

/** Whether one of the unsecured config servers runs with this data directory. */
async function isDirectoryOfOne(dataDir: string, authModes: readonly ServerAuthMode[]): Promise<boolean> {
  const open = authModes.filter(({ role, authMode }) => role === 'config' && isOpen(authMode))
  const requests = await Promise.all(open.map(({ address }) => requestOf(address)))
  const here = requestIn(dataDir)
  return here !== undefined && requests.includes(here)
}

/** Issues a certificate to each unsecured server. */
async function certifyAll(authority: Authority, authModes: readonly ServerAuthMode[]): Promise<void> {
  const own = certificatesIn(authority.roots).map(fingerprintOf)
  for (const { id, address, role, authMode } of authModes) {
    if (typeof authMode !== 'string' && authMode.ca.length > 0 && !authMode.ca.some((each) => own.includes(each)))
      throw new ExitError(
        EXIT.conditionNotMet,
        `${id} trusts another CA (${authMode.ca.join()}): stop that server, rename the "tls" subdirectory of its data directory, and start the server again`,
      )
    if (!isOpen(authMode)) continue
    const chain = await authority.issue(await requestOf(address), { role, id }, [parseHostPort(address)!.host])
    await askOpen(address, '/certificate', { chain, roots: authority.roots })
    await switched(id, address)
    note(`${id} now accepts TLS`)
  }
}

/** Makes each server that still accepts plain connections require TLS. */
async function closeAll(credentials: Credentials, authModes: readonly ServerAuthMode[]): Promise<void> {
  const { askServer } = await import('../authority/ask.ts')
  for (const { id, address, authMode } of authModes) {
    if (typeof authMode === 'string' || authMode.door !== 'both') continue
    await askServer(address, { credentials }, '/close', {}).catch((error: Error) => {
      throw new ExitError(EXIT.error, error.message)
    })
    note(`${id} now requires TLS and a token`)
  }
}

async function requestOf(address: string): Promise<string> {
  return (await askOpen(address, '/request', {})).request
}

async function switched(id: string, address: string): Promise<void> {
  const hasSwitched = async (): Promise<boolean> => !isOpen(await askSecurity(address))
  if (await poll(hasSwitched, { until: Boolean, everyMs: POLL_MS, deadline: deadlineIn(SWITCH_MS) })) return
  throw new ExitError(EXIT.error, `${id} has its certificate, but does not accept TLS yet`)
}
