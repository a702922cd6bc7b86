// coppice certs: shows the certificates of a cluster's servers, and rotates their CA.
import type { ShownCertificate } from '@coppice/server/authority'
import type { GroupView } from '@coppice/clerk'
import type { Credentials } from '@coppice/runtime'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor, withAdmin } from '../../base/context.js'
import { idOption, namesOption } from '../../base/options.js'
import { note, print, printJson, table } from '../../base/output.js'
import type { Settings } from '../../base/settings.js'
import { urlOf } from '../../security/join-line.js'
import { oldCaClients, oldCaTable } from '../../security/old-ca-clients.js'
import { trustOf } from '../../security/trust.js'
import { addClientCa } from './client-ca.js'
import { ownCredentials } from '../../host/own-credentials.js'

const DEFAULT_TIMEOUT_MS = 10_000

interface RotateFlags {
  readonly dropOld?: boolean
  readonly force?: boolean
  readonly without?: readonly string[]
}

interface NamesFlags {
  readonly add?: readonly string[]
  readonly remove?: readonly string[]
}

export function addCerts(program: Command): void {
  const certs = program.command('certs').description('manage the server certificates and the CA of a secured cluster')
  certs
    .command('ls', { isDefault: true })
    .description("show each server's certificate, and during a CA rotation the clients that still need the old CA")
    .addHelpText(
      'after',
      `
Servers renew their certificates automatically, 10 days before they expire.

Example:
  coppice certs ls --data /var/lib/coppice`,
    )
    .action(async (_flags, command: Command) => list(settingsFor(command)))
  certs
    .command('ca')
    .description('print the CA certificates as PEM, for HTTPS clients such as Prometheus and curl')
    .addHelpText('after', '\nExample:\n  coppice certs ca --data /var/lib/coppice > coppice-ca.pem')
    .action((_flags, command: Command) => print(requireCredentials(settingsFor(command)).roots.trim()))
  certs
    .command('names')
    .description("show or change the additional names in the servers' certificates, such as a load balancer's")
    .option('--add <name,…>', 'host names, wildcards or IP addresses to add', namesOption)
    .option('--remove <name,…>', 'names to remove', namesOption)
    .addHelpText(
      'after',
      `
Run the command on a host of the cluster. The servers get new certificates at once, and connections stay open.

Example:
  coppice certs names --data /var/lib/coppice --add coppice.example.com`,
    )
    .action(async (flags: NamesFlags, command: Command) => changeOrListNames(settingsFor(command), flags))
  addClientCa(certs, requireCredentials)
  certs
    .command('rotate-ca')
    .description("replace the cluster's CA while the cluster keeps serving")
    .option('--drop-old', 'the second step: reject servers and clients that know only the old CA')
    .option('--force', 'with --drop-old: continue even if connected clients still need the old CA')
    .option(
      '--without <id,…>',
      'lost or compromised servers, which must not get a certificate from the new CA',
      idsOption,
    )
    .addHelpText(
      'after',
      `
Run the command on the host of a config server, with its data directory. In the first step, every server gets a
certificate from the new CA, and clients may trust either CA. When all clients use the printed URL, --drop-old retires
the old CA. Both steps can be repeated and continue where they stopped; "coppice certs" shows the progress. --drop-old
refuses while a connected client has not shown that it trusts the new CA.

Examples:
  coppice certs rotate-ca --data /var/lib/coppice
  coppice certs rotate-ca --data /var/lib/coppice --drop-old
  coppice certs rotate-ca --data /var/lib/coppice --without r3,c3     a stolen host`,
    )
    .action(async (flags: RotateFlags, command: Command) => rotate(settingsFor(command), flags))
}

function requireCredentials(settings: Settings): Credentials {
  const credentials = ownCredentials(settings)
  if (credentials !== undefined) return credentials
  throw new ExitError(EXIT.usage, `--data: ${settings.data} is not the data directory of a host of a secured cluster`)
}

async function changeOrListNames(settings: Settings, change: NamesFlags): Promise<void> {
  const credentials = requireCredentials(settings)
  const { changeNames } = await import('@coppice/server/authority')
  const { state } = await groupOf(settings)
  const configServers = state.configServers.map(({ address }) => address)
  const replicas = state.servers.map(({ address }) => address)
  const { names, missing } = await changeNames(credentials, { configServers, replicas }, change).catch(
    (error: Error) => {
      throw new ExitError(error instanceof RangeError ? EXIT.usage : EXIT.conditionNotMet, error.message)
    },
  )
  if (settings.output === 'json') printJson({ names, missing })
  else if (names.length === 0) note('The certificates have no additional names.')
  else print(names.join('\n'))
  if (missing.length > 0)
    throw new ExitError(
      EXIT.conditionNotMet,
      `some servers have no new certificate yet: ${missing.join('; ')}. They get it when they start, within an hour, or when you repeat the command`,
    )
}

async function list(settings: Settings): Promise<void> {
  const { shownCertificate } = await import('@coppice/server/authority')
  const trust = trustOf(settings)
  if (trust === undefined)
    throw new ExitError(
      EXIT.usage,
      'no CA is known: set --config to a cluster URL that contains ?ca=, or use --data on a host of the cluster. An unsecured cluster has no CA until you run "coppice secure"',
    )
  const { state } = await groupOf(settings)
  const shown = await Promise.all(
    [...state.configServers, ...state.servers].map(async ({ id, address }) => {
      const certificate = await shownCertificate(address, trust).catch(({ message }: Error) => message)
      return { id, address, certificate }
    }),
  )
  const newCa = newCaOf(shown.map(({ certificate }) => certificate))
  const { clients = [], unchecked = [] } = newCa === undefined ? {} : await oldCaClients(settings, state, newCa)
  for (const why of unchecked) note(`the list of clients is incomplete: ${why}`)
  if (settings.output === 'json')
    return printJson(
      shown.map((each) => ({ ...forJson(each), oldCaClients: clients.filter(({ server }) => server === each.id) })),
    )
  const rows = shown.map(({ id, address, certificate }) => [id, address, ...cellsOf(certificate)])
  print(table(['id', 'address', 'expires on', 'serial', 'CA'], rows))
  if (newCa === undefined) return
  print(
    clients.length === 0
      ? '\nNo known client needs the old CA.'
      : `\nClients that may still need the old CA:\n${oldCaTable(clients)}`,
  )
}

/**
 * Returns the new CA's fingerprint during a rotation, when servers present both the old and the new CA. Otherwise
 * returns undefined.
 */
function newCaOf(certificates: readonly Found[]): string | undefined {
  return certificates.flatMap((each) => (typeof each === 'string' ? [] : each.cas.slice(1))).at(-1)
}

/** Throws while a connected client has not shown that it trusts the new CA. */
async function refuseLockOut(
  settings: Settings,
  state: GroupView['state'],
  newCa: string,
  without?: readonly string[],
): Promise<void> {
  // A server that does not answer at all is reported by the rotation itself.
  const { clients, unchecked } = await oldCaClients(settings, state, newCa, without)
  for (const why of unchecked) note(`its clients were not checked: ${why}`)
  const connected = clients.filter((client) => client.connected)
  if (connected.length === 0 && clients.length > 0)
    note(`These clients are not connected now, but may still need the old CA:\n${oldCaTable(clients)}`)
  if (connected.length === 0) return
  note(oldCaTable(connected))
  throw new ExitError(
    EXIT.conditionNotMet,
    'the clients above may still need the old CA and would fail to reconnect. Restart them with the new URL, or use --force',
  )
}

/** A certificate, or a message that explains why none could be obtained. */
type Found = ShownCertificate | string

function cellsOf(certificate: Found): string[] {
  if (typeof certificate === 'string') return ['?', '', certificate]
  const { endsMs, serial, cas } = certificate
  return [dayOf(endsMs), serial, cas.map(shortened).join(', then ')]
}

function forJson({ id, address, certificate }: { id: string; address: string; certificate: Found }): object {
  if (typeof certificate === 'string') return { id, address, problem: certificate }
  const { endsMs, serial, cas } = certificate
  return { id, address, serial, ends: new Date(endsMs).toISOString(), ca: cas }
}

async function rotate(settings: Settings, { dropOld = false, force = false, without }: RotateFlags): Promise<void> {
  const credentials = ownCredentials(settings)
  if (credentials?.name.role !== 'config')
    throw new ExitError(
      EXIT.usage,
      `--data: ${settings.data} is not the directory of a config server with a certificate; the CA is stored only on the hosts of config servers`,
    )
  const { replaceAuthority } = await import('@coppice/server/authority')
  const { state } = await groupOf(settings)
  const known = [...state.configServers, ...state.servers].map(({ id }) => id)
  // An unknown id causes only a warning, because an idle config server has a certificate although the config service
  // does not list that server.
  for (const id of without ?? [])
    if (!known.includes(id)) note(`${id} is not a registered server; it is excluded from the new CA anyway`)
  const [, pending] = credentials.rootFingerprints
  if (dropOld && !force && pending !== undefined) await refuseLockOut(settings, state, pending, without)
  const step = { do: dropOld ? ('drop-old' as const) : ('begin' as const), without }
  const { cas, missing } = await replaceAuthority(credentials, state, step, note).catch(({ message }: Error) => {
    throw new ExitError(EXIT.conditionNotMet, message)
  })
  const newest = cas.at(-1)!
  const url = urlOf(
    state.configServers.map(({ address }) => address),
    { rootFingerprints: [newest] },
    settings.group,
  )
  if (settings.output === 'json') printJson({ url, cas, missing })
  else print(url)
  if (missing.length > 0)
    throw new ExitError(
      EXIT.conditionNotMet,
      `the CA rotation is incomplete: ${missing.join('; ')}. Run the command again when these servers are up`,
    )
  if (cas.length > 1)
    note('All servers have the new CA. When all clients use this URL, run: coppice certs rotate-ca --drop-old')
  else note('The old CA is dropped.')
}

function groupOf(settings: Settings): Promise<GroupView> {
  return withAdmin(settings, DEFAULT_TIMEOUT_MS, (admin) => admin.getGroup())
}

/** Shortens a fingerprint to a prefix that is long enough to distinguish CAs. `-o json` prints full fingerprints. */
function shortened(fingerprint: string): string {
  return `${fingerprint.slice(0, 'sha256:'.length + 16)}…`
}

function dayOf(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10)
}

function idsOption(text: string): string[] {
  return text.split(',').map((id) => idOption(id.trim()))
}
