// A certificate that nobody trusts, for a listener that must speak TLS before its host has joined a cluster.
import { wallMs } from '@coppice/runtime'
import { authorityCertificate } from './certificates.ts'
import { newKeys, pemOfKey } from './keys.ts'

/** Returns a new private key and its certificate, as PEM. */
export async function selfSigned(): Promise<{ key: string; cert: string }> {
  const { privateKey, publicKey } = await newKeys()
  const signer = { subject: 'CN=coppice join', key: privateKey, publicKey }
  return { key: pemOfKey(privateKey), cert: (await authorityCertificate(signer, signer, wallMs())).toString('pem') }
}
