// Reads the CAs of users from a file, or from a server.
import { existsSync } from 'node:fs'
import type { ClientTrust } from '@coppice/runtime/server'
import type { Settings } from '../base/settings.js'
import { readKeyFile } from '../base/text-file.js'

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

const ASK_TIMEOUT_MS = 5_000

/** Returns the answer of the first server that gives one. */
export async function fetchClientTrust(
  settings: Settings,
  addresses: readonly string[],
): Promise<ClientTrust | undefined> {
  const { askHttp, httpWayTo } = await import('../base/ask-http.js')
  const { clientTrustSchema } = await import('@coppice/server/internal/security')
  const way = { ...(await httpWayTo(settings)), group: undefined }
  for (const address of addresses) {
    const answer = await askHttp(address, '/client-ca', way, { withinMs: ASK_TIMEOUT_MS }).catch(() => undefined)
    if (answer?.status === 200) return clientTrustSchema.parse(JSON.parse(answer.body))
  }
  return undefined
}
