// coppice certs: the certificates of a cluster's servers, and how their CA is replaced.
import type { ShownCertificate } from '@coppice/authority'
import type { GroupView } from '@coppice/clerk'
import { CliError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor, withAdmin } from '../../base/context.js'
import { idOption } from '../../base/options.js'
import { note, print, printJson, table } from '../../base/output.js'
import type { Settings } from '../../base/settings.js'
import { trustOf } from '../../security/trust.js'
import { credentialsIn } from '../../host/own-credentials.js'

const DEFAULT_TIMEOUT_MS = 10_000

interface RotateFlags {
  readonly dropOld?: boolean
  readonly without?: readonly string[]
}

export function addCerts(program: Command): void {
  const certs = program.command('certs').description("certificates of a closed cluster's servers, and their CA")
  certs
    .command('ls')
    .description('show the certificate that each server uses now')
    .addHelpText(
      'after',
      `
Servers renew their certificates by themselves, 10 days before they end.

Example:
  coppice certs ls --data /var/lib/coppice`,
    )
    .action(async (_flags, command: Command) => list(settingsFor(command)))
  certs
    .command('rotate-ca')
    .description('replace the CA of the cluster while everything goes on')
    .option('--drop-old', 'the second step: servers and programs that know the old CA alone are refused from then on')
    .option(
      '--without <id,…>',
      'servers that are gone for good, or whose key somebody else may have: the new CA is not for them',
      idsOption,
    )
    .addHelpText(
      'after',
      `
Give it on the machine of a config server, with its data directory. At first every server gets a certificate of the new CA, and programs may
know the old CA or the new one. When all of them have the address that is printed, --drop-old ends the old CA. Both may be given again and go
on with what is left; "coppice certs ls" shows how far it is.

Examples:
  coppice certs rotate-ca --data /var/lib/coppice
  coppice certs rotate-ca --data /var/lib/coppice --drop-old
  coppice certs rotate-ca --data /var/lib/coppice --without r3,c3     a stolen machine`,
    )
    .action(async (flags: RotateFlags, command: Command) => rotate(settingsFor(command), flags))
}

async function list(settings: Settings): Promise<void> {
  const { shownCertificate } = await import('@coppice/authority')
  const trust = trustOf(settings)
  if (trust === undefined)
    throw new CliError(
      EXIT.usage,
      'no CA is known: give --config with the address that has ?ca=, or --data on a machine of the cluster. An open cluster has none: "coppice secure" closes it',
    )
  const { state } = await groupOf(settings)
  const shown = await Promise.all(
    [...state.configServers, ...state.servers].map(async ({ id, address }) => {
      const certificate = await shownCertificate(address, trust).catch(({ message }: Error) => message)
      return { id, address, certificate }
    }),
  )
  if (settings.output === 'json') return printJson(shown.map(forJson))
  const rows = shown.map(({ id, address, certificate }) => [id, address, ...cellsOf(certificate)])
  print(table(['id', 'address', 'ends on', 'serial', 'CA'], rows))
}

/** Words in place of a certificate: why there is none. */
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

async function rotate(settings: Settings, { dropOld = false, without }: RotateFlags): Promise<void> {
  const credentials = credentialsIn(settings.data)
  if (credentials?.name.role !== 'config')
    throw new CliError(
      EXIT.usage,
      `--data: ${settings.data} is not the directory of a config server with a certificate; the CA lies on their machines`,
    )
  const { replaceAuthority } = await import('@coppice/authority')
  const { state } = await groupOf(settings)
  const known = [...state.configServers, ...state.servers].map(({ id }) => id)
  // A config server in reserve has a certificate, and the register does not know it.
  for (const id of without ?? []) if (!known.includes(id)) note(`${id} is no server that runs now; it is left out, too`)
  const step = { do: dropOld ? ('drop-old' as const) : ('begin' as const), without }
  const { cas, missing } = await replaceAuthority(credentials, state, step, note).catch(({ message }: Error) => {
    throw new CliError(EXIT.conditionNotMet, message)
  })
  const newest = cas.at(-1)!
  const url = `coppice://${state.configServers.map(({ address }) => address).join()}?ca=${newest}`
  if (settings.output === 'json') printJson({ url, cas, missing })
  else print(url)
  if (missing.length > 0)
    throw new CliError(
      EXIT.conditionNotMet,
      `not yet: ${missing.join('; ')}. Give the command again when they are back`,
    )
  if (cas.length > 1)
    note('Every server takes part. When all programs have this address: coppice certs rotate-ca --drop-old')
  else note('The old CA is dropped.')
}

function groupOf(settings: Settings): Promise<GroupView> {
  return withAdmin(settings, DEFAULT_TIMEOUT_MS, (admin) => admin.getGroup())
}

/** Enough to tell them apart; `-o json` has them in full. */
function shortened(fingerprint: string): string {
  return `${fingerprint.slice(0, 'sha256:'.length + 16)}…`
}

function dayOf(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10)
}

function idsOption(text: string): string[] {
  return text.split(',').map((id) => idOption(id.trim()))
}
