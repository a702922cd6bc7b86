// Lists the certificates of a cluster's servers, and changes the additional names in them.
import { EXIT, ExitError } from '../../base/exit.ts'
import { note } from '../../base/note.ts'
import { configStateOf, type Operator } from '../../base/operator.ts'
import type { ShownCertificate } from '../authority/x509/shown-certificate.ts'
import { requireCredentials, trustOf } from '../own-credentials.ts'
import { oldCaClients, type OldCaClient } from './old-ca-clients.ts'

/** A certificate, or a message that explains why none could be obtained. */
export type FoundCertificate = ShownCertificate | string

export interface CertificateList {
  readonly shown: readonly { readonly id: string; readonly address: string; readonly certificate: FoundCertificate }[]
  readonly isRotating: boolean
  /** During a rotation of the CA, the clients that may still need the old one. */
  readonly clients: readonly OldCaClient[]
}

export async function listCertificates(operator: Operator): Promise<CertificateList> {
  const { shownCertificate } = await import('../authority/x509/shown-certificate.ts')
  const trust = trustOf(operator)
  if (trust === undefined)
    throw new ExitError(
      EXIT.usage,
      'no CA is known: set --config to a cluster URL that contains ?ca=, or use --data on a host of the cluster. An unsecured cluster has no CA until you run "coppice secure"',
    )
  const state = await configStateOf(operator)
  const shown = await Promise.all(
    [...state.configServers, ...state.servers].map(async ({ id, address }) => {
      const certificate = await shownCertificate(address, trust).catch(({ message }: Error) => message)
      return { id, address, certificate }
    }),
  )
  const newCa = newCaOf(shown.map(({ certificate }) => certificate))
  const { clients = [], unchecked = [] } = newCa === undefined ? {} : await oldCaClients(operator, state, newCa)
  for (const why of unchecked) note(`the list of clients is incomplete: ${why}`)
  return { shown, clients, isRotating: newCa !== undefined }
}

/**
 * Returns the new CA's fingerprint during a rotation, when servers present both the old and the new CA. Otherwise
 * returns undefined.
 */
function newCaOf(certificates: readonly FoundCertificate[]): string | undefined {
  return certificates.flatMap((each) => (typeof each === 'string' ? [] : each.cas.slice(1))).at(-1)
}

export interface NamesFlags {
  readonly add?: readonly string[]
  readonly remove?: readonly string[]
}

/** Without a change, only reads the names. `missing` describes each server that has no new certificate yet. */
export async function changeCertificateNames(
  operator: Operator,
  change: NamesFlags,
): Promise<{ names: readonly string[]; missing: readonly string[] }> {
  const credentials = requireCredentials(operator)
  const { changeNames } = await import('../authority/settings/share-names.ts')
  const state = await configStateOf(operator)
  const configServers = state.configServers.map(({ address }) => address)
  const replicas = state.servers.map(({ address }) => address)
  return changeNames(credentials, { configServers, replicas }, change).catch((error: Error) => {
    throw new ExitError(error instanceof RangeError ? EXIT.usage : EXIT.conditionNotMet, error.message)
  })
}
