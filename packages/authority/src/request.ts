// What a server sends to get a certificate: its public key, signed with the private one, which
// never leaves its machine.
import { ALGORITHM, newKeys, pemOfKey } from './keys.js'
import type { webcrypto } from './node-types.js'
import { Pkcs10CertificateRequest, Pkcs10CertificateRequestGenerator } from './x509.js'

/** A new private key and the request for a certificate of its public half, both as PEM. */
export interface CertificateRequest {
  readonly key: string
  readonly request: string
}

/** Makes a key and asks for a certificate with it: the authority decides whose name it will bear. */
export async function newRequest(): Promise<CertificateRequest> {
  const keys = await newKeys()
  const request = await Pkcs10CertificateRequestGenerator.create({ keys, signingAlgorithm: ALGORITHM })
  return { key: pemOfKey(keys.privateKey), request: `${request.toString('pem')}\n` }
}

/** The public key in a request, whose sender has the private one. Throws for anything else. */
export async function publicKeyIn(request: string): Promise<webcrypto.CryptoKey> {
  const parsed = readRequest(request)
  if (parsed === undefined || !(await parsed.verify().catch(() => false)))
    throw new Error('the certificate signing request is malformed or has an invalid signature')
  return parsed.publicKey.export(ALGORITHM, ['verify'])
}

function readRequest(request: string): Pkcs10CertificateRequest | undefined {
  try {
    return new Pkcs10CertificateRequest(request)
  } catch {
    return undefined
  }
}
