// coppice certs: shows the certificates of a cluster's servers, and rotates their CA.
import { printedCommand, ExitError, EXIT } from '@coppice/server/internal/base'
import {
  oldCaTable,
  changeCertificateNames,
  listCertificates,
  requireCredentials,
  rotateCa,
  type FoundCertificate,
  type NamesFlags,
  type RotateFlags,
} from '@coppice/server/internal/security'
import type { Command } from 'commander'
import { settingsFor } from '../../base/context.ts'
import { operatorOf } from '../../base/operator.ts'
import { idOption, namesOption } from '../../base/options.ts'
import { note, print, printJson, table } from '../../base/output.ts'
import type { Settings } from '../../base/settings.ts'
import { addClientCa } from './client-ca.ts'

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
  addClientCa(certs)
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

async function changeOrListNames(settings: Settings, change: NamesFlags): Promise<void> {
  const { names, missing } = await changeCertificateNames(operatorOf(settings), change)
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
  const { shown, clients, isRotating } = await listCertificates(operatorOf(settings))
  if (settings.output === 'json')
    return printJson(
      shown.map((each) => ({ ...forJson(each), oldCaClients: clients.filter(({ server }) => server === each.id) })),
    )
  const rows = shown.map(({ id, address, certificate }) => [id, address, ...cellsOf(certificate)])
  print(table(['id', 'address', 'expires on', 'serial', 'CA'], rows))
  if (!isRotating) return
  print(
    clients.length === 0
      ? '\nNo known client needs the old CA.'
      : `\nClients that may still need the old CA:\n${oldCaTable(clients)}`,
  )
}

function cellsOf(certificate: FoundCertificate): string[] {
  if (typeof certificate === 'string') return ['?', '', certificate]
  const { endsMs, serial, cas } = certificate
  return [dayOf(endsMs), serial, cas.map(shortened).join(', then ')]
}

function forJson({ id, address, certificate }: { id: string; address: string; certificate: FoundCertificate }): object {
  if (typeof certificate === 'string') return { id, address, problem: certificate }
  const { endsMs, serial, cas } = certificate
  return { id, address, serial, ends: new Date(endsMs).toISOString(), ca: cas }
}

async function rotate(settings: Settings, flags: RotateFlags): Promise<void> {
  const { url, cas, missing } = await rotateCa(operatorOf(settings), flags)
  if (settings.output === 'json') printJson({ url, cas, missing })
  else print(url)
  if (missing.length > 0)
    throw new ExitError(
      EXIT.conditionNotMet,
      `the CA rotation is incomplete: ${missing.join('; ')}. Run the command again when these servers are up`,
    )
  if (cas.length > 1)
    note(
      `All servers have the new CA. When all clients use this URL, run: ${printedCommand('certs rotate-ca --drop-old')}`,
    )
  else note('The old CA is dropped.')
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
