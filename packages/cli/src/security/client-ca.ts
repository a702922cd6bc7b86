// Reads the file of --etcd-client-ca.
import { readKeyFile } from '../base/text-file.js'

/** Returns the certificates as PEM. Throws a usage error if the file has none. */
export async function readClientCa(file: string): Promise<string> {
  const pem = readKeyFile(file)
  const { checkClientCa } = await import('@coppice/server/internal/security')
  checkClientCa(pem, `--etcd-client-ca: ${file}`)
  return pem
}
