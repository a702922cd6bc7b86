// Reads the CAs of users from the file that a flag names.
import { existsSync } from 'node:fs'
import { readKeyFile } from '../base/text-file.ts'

/** Returns the certificates as PEM. Throws a usage error if the file has none. */
export async function readClientCa(file: string, flag = '--etcd-client-ca'): Promise<string> {
  const pem = readKeyFile(file)
  const { checkClientCa } = await import('@coppice/server/internal/security')
  checkClientCa(pem, `${flag}: ${file}`)
  return pem
}

/** If the file of --etcd-client-ca is gone, returns the CAs that this replica has stored from it, if there are any. */
export async function storedClientCa(file: string, dataDir: string, id: string): Promise<string | undefined> {
  if (existsSync(file)) return undefined
  const { casNamedBy, readClientTrust } = await import('@coppice/server/internal/authority')
  return casNamedBy(readClientTrust(dataDir), id) || undefined
}
