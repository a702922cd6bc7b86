// Reads the CAs of users from a file, or from a server.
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

const ASK_TIMEOUT_MS = 5_000
/** A server of a release before 0.7.0 does not know the path. */
const NO_SUCH_PATH = 426

/** Returns the answer of the first server that gives one. `none` means that the cluster stores nothing. */
export async function fetchClientTrust(
  settings: Settings,
  addresses: readonly string[],
): Promise<ClientTrust | 'none' | undefined> {
  const { askHttp, httpWayTo } = await import('../base/ask-http.js')
  const { clientTrustSchema } = await import('@coppice/server/internal/security')
  const way = { ...(await httpWayTo(settings)), group: undefined }
  let found: 'none' | undefined
  for (const address of addresses) {
    const answer = await askHttp(address, '/client-ca', way, { withinMs: ASK_TIMEOUT_MS }).catch(() => undefined)
    if (answer?.status === NO_SUCH_PATH) found = 'none'
    if (answer?.status !== 200) continue
    const trust = clientTrustSchema.parse(JSON.parse(answer.body))
    return trust.cas === '' && !trust.requiresCertificate ? 'none' : trust
  }
  return found
}
