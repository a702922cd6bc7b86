// coppice certs client-ca: shows and changes what the cluster requires of the certificates of its users.
import { ExitError, EXIT } from '@coppice/server/internal/base'
import { changeUserCas, type ClientCaFlags } from '@coppice/server/internal/security'
import type { Command } from 'commander'
import { settingsFor } from '../../base/context.ts'
import { operatorOf } from '../../base/operator.ts'
import { note, print, printJson, table } from '../../base/output.ts'
import type { Settings } from '../../base/settings.ts'
import { readClientCa } from '../../settings/client-ca.ts'

export function addClientCa(certs: Command): void {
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
    .action(async (flags: ClientCaFlags, command: Command) => {
      await changeOrList(settingsFor(command), flags)
    })
}

async function changeOrList(settings: Settings, flags: ClientCaFlags): Promise<void> {
  const { cas: shown, requiresCertificate, missing } = await changeUserCas(operatorOf(settings), flags, readClientCa)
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
