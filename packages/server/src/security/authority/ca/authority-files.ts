// A config server stores the CA in tls/authority.key and tls/authority.crt below its data directory. Only the server's
// user can read these files. The order of writes ensures that a reader finds a matching key and certificate at every
// moment.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { makeDirectory } from '@coppice/runtime'
import { readSecret, replaceSecret, StartupError } from '@coppice/runtime/server'
import type { AuthorityTexts } from './authority-texts.ts'

function filesBelow(dataDir: string): Record<keyof AuthorityTexts, string> {
  const at = (name: string): string => join(dataDir, 'tls', name)
  // The file `leftOut` has one server id per line.
  return { key: at('authority.key'), certificates: at('authority.crt'), leftOut: at('authority.left-out') }
}

/** Returns undefined if the directory has no CA. */
export function readAuthority(dataDir: string): AuthorityTexts | undefined {
  const files = filesBelow(dataDir)
  const certificates = readSecret(files.certificates)
  if (certificates === undefined) return undefined
  const key = readSecret(files.key)
  if (key === undefined) throw new StartupError('CREDENTIALS_UNUSABLE', `${files.key} is missing: the CA has no key`)
  return { key, certificates, leftOut: (readSecret(files.leftOut) ?? '').split('\n').filter((id) => id !== '') }
}

export function writeAuthority(dataDir: string, { key, certificates, leftOut }: AuthorityTexts): void {
  const files = filesBelow(dataDir)
  makeDirectory(join(dataDir, 'tls'))
  replaceSecret(files.leftOut, leftOut.map((id) => `${id}\n`).join(''))
  // Keep the old key in the file next to the new key until the new certificates have been written.
  const before = readSecret(files.key) ?? ''
  if (before !== key) replaceSecret(files.key, key + before)
  replaceSecret(files.certificates, certificates)
  if (before !== '' && before !== key) replaceSecret(files.key, key)
}

/** The certificates are deleted first, because a server does not start if it has them without their key. */
export function removeAuthority(dataDir: string): void {
  const { certificates, key, leftOut } = filesBelow(dataDir)
  for (const file of [certificates, key, leftOut]) rmSync(file, { force: true })
}
