// coppice certs client-ca: shows and changes what the cluster requires of the certificates of its users.
import type { Credentials } from '@coppice/runtime'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor, withAdmin } from '../../base/context.js'
import { note, print, printJson, table } from '../../base/output.js'
import type { Settings } from '../../base/settings.js'
import { readClientCa } from '../../security/client-ca.js'

const TIMEOUT_MS = 10_000

interface Flags {
  readonly add?: string
  readonly remove?: string
  readonly require?: boolean
}

export function addClientCa(certs: Command, credentialsOf: (settings: Settings) => Credentials): void {
  certs
    .command('client-ca')
    .description('show or change the CAs whose client certificates identify users of the etcd API')
    .option('--add <file>', 'trust the CAs in this file, or keep trusting the CA with this fingerprint')
    .option('--remove <ca>', 'stop trusting the CA with this fingerprint, or the CAs in this file')
    .option('--require', "accept a user's password only together with a client certificate")
    .option('--no-require', 'accept a password without a certificate')
    .addHelpText(
      'after',
      `
Run the command on a host of the cluster. Every server closes the connections that a change no longer allows.

Example:
  coppice certs client-ca --data /var/lib/coppice`,
    )
    .action(async (flags: Flags, command: Command) => {
      const settings = settingsFor(command)
      await changeOrList(settings, credentialsOf(settings), flags)
    })
}

async function changeOrList(settings: Settings, credentials: Credentials, flags: Flags): Promise<void> {
  const { changeClientTrust } = await import('@coppice/server/internal/authority')
  const { certificatesIn, fingerprintOf } = await import('@coppice/runtime')
  const { checkServerIsNoUser } = await import('@coppice/server/internal/security')
  const isKept = flags.add?.startsWith('sha256:') === true
  const added = flags.add === undefined || isKept ? '' : await readClientCa(flags.add, '--add')
  checkServerIsNoUser(credentials, added, '--add')
  const unwanted =
    flags.remove === undefined
      ? []
      : flags.remove.startsWith('sha256:')
        ? [flags.remove]
        : certificatesIn(await readClientCa(flags.remove, '--remove')).map(fingerprintOf)
  const { state } = await withAdmin(settings, TIMEOUT_MS, (admin) => admin.getGroup())
  const { cas, requiresCertificate, missing } = await changeClientTrust(credentials, state, (trust) => {
    if (flags.add === undefined && unwanted.length === 0 && flags.require === undefined) return undefined
    const kept = certificatesIn(trust.cas).find((ca) => fingerprintOf(ca) === flags.add)
    if (isKept && kept === undefined)
      throw new ExitError(EXIT.conditionNotMet, `--add: ${flags.add} is not among the CAs of users: name its file`)
    const removed = certificatesIn(trust.cas).filter((ca) => unwanted.includes(fingerprintOf(ca)))
    if (unwanted.length > 0 && removed.length === 0)
      throw new ExitError(
        EXIT.conditionNotMet,
        `--remove: ${flags.remove} is not among the CAs of users, so nothing was changed`,
      )
    return {
      add: { cas: kept?.toString() ?? added, requiresCertificate: flags.require === true },
      remove: { cas: removed.join(''), requiresCertificate: flags.require === false },
    }
  })
  const shown = certificatesIn(cas).map((ca) => ({
    subject: (ca.subject ?? '').replaceAll('\n', ', '),
    expiresAt: new Date(ca.validTo).toISOString(),
    fingerprint: fingerprintOf(ca),
  }))
  if (settings.output === 'json') printJson({ cas: shown, requiresCertificate, missing })
  else {
    const rows = shown.map(({ subject, expiresAt, fingerprint }) => [subject, expiresAt.slice(0, 10), fingerprint])
    if (rows.length === 0) note('The cluster has no CAs for users.')
    else print(table(['subject', 'expires on', 'fingerprint'], rows))
    note(`A user's password ${requiresCertificate ? 'needs a' : 'needs no'} client certificate.`)
  }
  if (missing.length > 0)
    throw new ExitError(
      EXIT.conditionNotMet,
      `some servers do not have the change yet: ${missing.join('; ')}. The config servers keep sending it to them`,
    )
}
