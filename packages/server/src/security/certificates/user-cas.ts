// Shows and changes what a running cluster requires of the certificates of its users.
import { certificatesIn, fingerprintOf } from '@coppice/runtime'
import type { ClientTrust } from '@coppice/runtime/server'
import { tryRoute } from '../../base/ask-http.ts'
import { EXIT, ExitError } from '../../base/exit.ts'
import { configStateOf, type Operator } from '../../base/operator.ts'
import { requireCredentials } from '../own-credentials.ts'
import { checkServerIsNoUser } from './client-ca.ts'

const ASK_TIMEOUT_MS = 5_000

/** `add` and `remove` each name a file or a fingerprint. */
export interface ClientCaFlags {
  readonly add?: string
  readonly remove?: string
  readonly require?: boolean
}

export interface UserCas {
  readonly cas: readonly { readonly subject: string; readonly expiresAt: string; readonly fingerprint: string }[]
  readonly requiresCertificate: boolean
  /** Describes each server that does not have the change yet. */
  readonly missing: readonly string[]
}

/** Without flags, nothing changes. `readCa` returns the certificates of a file as PEM. */
export async function changeUserCas(
  operator: Operator,
  flags: ClientCaFlags,
  readCa: (file: string, flag: string) => Promise<string>,
): Promise<UserCas> {
  const credentials = requireCredentials(operator)
  const { changeClientTrust } = await import('../authority/settings/share-client-trust.ts')
  const isKept = flags.add?.startsWith('sha256:') === true
  const added = flags.add === undefined || isKept ? '' : await readCa(flags.add, '--add')
  checkServerIsNoUser(credentials, added, '--add')
  const unwanted =
    flags.remove === undefined
      ? []
      : flags.remove.startsWith('sha256:')
        ? [flags.remove]
        : certificatesIn(await readCa(flags.remove, '--remove')).map(fingerprintOf)
  const state = await configStateOf(operator)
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
  return { cas: shown, requiresCertificate, missing }
}

/** Returns the answer of the first server that gives one. */
export async function fetchClientTrust(
  operator: Operator,
  addresses: readonly string[],
): Promise<ClientTrust | undefined> {
  const way = { ...(await operator.httpWay()), group: undefined }
  for (const address of addresses) {
    const trust = await tryRoute(address, '/client-ca', way, ASK_TIMEOUT_MS)
    if (trust !== undefined) return { cas: trust.cas, requiresCertificate: trust.requiresCertificate }
  }
  return undefined
}
