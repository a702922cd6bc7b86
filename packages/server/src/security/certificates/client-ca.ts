// Checks the CAs that an operator names for the client certificates of etcd's users.
import { certificatesIn, type Credentials } from '@coppice/runtime'
import { certificateProblem, issuerOfChain } from '@coppice/runtime/server'
import { ExitError, EXIT } from '../../base/exit.ts'

/** `name` identifies the PEM text in the error. */
export function checkClientCa(pem: string, name: string): void {
  const problem = certificateProblem(pem) ?? caProblem(pem)
  if (problem !== undefined) throw new ExitError(EXIT.usage, `${name} cannot be used: ${problem}`)
}

/** Throws if the servers would take each other for users, and so could not form a cluster. */
export function checkServerIsNoUser({ chain, roots }: Credentials, clientCa: string, flag = '--etcd-client-ca'): void {
  const cas = { cluster: certificatesIn(roots), users: certificatesIn(clientCa) }
  if (issuerOfChain(certificatesIn(chain), cas) !== 'users') return
  throw new ExitError(
    EXIT.usage,
    `a CA in ${flag} has issued this server's certificate, so other servers would take it for a user's: use a separate CA for users, or add that CA to the CA file of the servers on every host`,
  )
}

function caProblem(pem: string): string | undefined {
  try {
    // A root certificate of X.509 version 1 cannot say that it belongs to a CA.
    const hasCa = certificatesIn(pem).some((each) => each.ca || each.checkIssued(each))
    return hasCa ? undefined : "it has no certificate of a CA: name the file of etcd's --trusted-ca-file"
  } catch (error) {
    return (error as Error).message
  }
}
