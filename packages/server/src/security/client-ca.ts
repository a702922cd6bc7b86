// Checks the CAs that an operator names for the client certificates of etcd's users.
import { certificatesIn } from '@coppice/runtime'
import { certificateProblem } from '@coppice/runtime/server'
import { ExitError, EXIT } from '../base/exit.js'

/** `name` identifies the PEM text in the error. */
export function checkClientCa(pem: string, name: string): void {
  const problem = certificateProblem(pem) ?? caProblem(pem)
  if (problem !== undefined) throw new ExitError(EXIT.usage, `${name} cannot be used: ${problem}`)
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
