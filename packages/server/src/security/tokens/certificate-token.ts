// Issues an access token that is presented as a client certificate. This is for programs such as kube-apiserver, which
// cannot send a secret.
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { NewToken, Tokens, TokenSecret } from '@coppice/clerk/core'
import { isName, type TokenInfo } from '@coppice/protocol'
import { ExitError, EXIT } from '../../base/exit.ts'
import { note } from '../../base/note.ts'
import type { Operator } from '../../base/operator.ts'
import { ownCredentials } from '../own-credentials.ts'

const TIMEOUT_MS = 10_000

/** A token, and the files with which a client presents it. */
export interface CertificateToken {
  readonly token: TokenInfo
  readonly caFile: string
  readonly certFile: string
  readonly keyFile: string
}

export function createCertificateToken(
  operator: Operator,
  wanted: NewToken & { readonly expiresIn: number | undefined },
  directory: string,
): Promise<CertificateToken> {
  // The certificate carries the token's name, so a random name must be chosen first.
  const id = wanted.id ?? randomBytes(4).toString('hex')
  return issue(operator, id, wanted.expiresIn ?? null, directory, (tokens, secret) =>
    tokens.create({ ...wanted, id, secret }),
  )
}

/** Rotates a token to a new certificate. The token keeps its leases, and its expiry unless `expiresIn` is given. */
export async function reissueCertificate(
  operator: Operator,
  name: string,
  expiresIn: number | undefined,
  directory: string,
): Promise<CertificateToken> {
  const all = await operator.withAdmin(TIMEOUT_MS, (admin) => admin.tokens.list())
  // The rotation reports a token that is missing or has expired.
  const leftMs = all.findLast(({ id }) => id === name)?.expiresInMs || null
  const issued = await issue(operator, name, expiresIn ?? leftMs, directory, (tokens, secret) =>
    tokens.rotate(name, { secret, expiresIn }),
  )
  if (expiresIn === undefined && leftMs !== null)
    note(
      `the token and this certificate still expire on ${new Date(Date.now() + leftMs).toISOString()}; --expires extends both`,
    )
  return issued
}

/** Writes ca.crt, client.crt and client.key into `directory`, or leaves nothing there if it fails. */
async function issue(
  operator: Operator,
  name: string,
  lifetimeMs: number | null,
  directory: string,
  register: (tokens: Tokens, secret: string) => Promise<TokenSecret>,
): Promise<CertificateToken> {
  const credentials = ownCredentials(operator)
  if (credentials === undefined) {
    const advice = 'run it on a host of a secured cluster, with --data naming the data directory there'
    throw new ExitError(
      EXIT.usage,
      `--certificate needs the certificate of a server, but ${operator.data} has none: ${advice}`,
    )
  }
  const [caFile, certFile, keyFile] = ['ca.crt', 'client.crt', 'client.key'].map((file) => join(directory, file)) as [
    string,
    string,
    string,
  ]
  const taken = [caFile, certFile, keyFile].find((file) => existsSync(file))
  if (taken !== undefined) throw new ExitError(EXIT.usage, `${taken} already exists: choose another directory`)
  const id = isName(name) ? name : 'client'
  const { requestClientCertificate } = await import('../authority/x509/client-certificate.ts')
  const { key, chain, roots, token } = await requestClientCertificate(operator.configAddresses(), credentials, {
    id,
    lifetimeMs,
  })
  mkdirSync(directory, { recursive: true })
  try {
    // Write the files first, so that no token is created unless its private key has been saved.
    writeFileSync(keyFile, key, { mode: 0o600, flag: 'wx' })
    writeFileSync(certFile, chain)
    writeFileSync(caFile, roots)
    const created = await operator.withAdmin(TIMEOUT_MS, (admin) => register(admin.tokens, token))
    return { token: created.token, caFile, certFile, keyFile }
  } catch (error) {
    for (const file of [caFile, certFile, keyFile]) rmSync(file, { force: true })
    throw error
  }
}
