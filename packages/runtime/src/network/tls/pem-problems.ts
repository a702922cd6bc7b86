// Explains why a file that an operator has supplied is not a usable certificate or key. No message quotes the file.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { certificatesIn, keyFor, parsed } from './pem.ts'

const LABEL = /-----BEGIN ([A-Z0-9 ]+)-----/g
const labelsIn = (text: string): string[] => [...text.matchAll(LABEL)].map(([, label]) => label!)

/** The reason why the content of a file holds no certificate in PEM, or undefined if it holds one. */
export function certificateProblem(text: string): string | undefined {
  const labels = labelsIn(text)
  if (labels.some((label) => label.endsWith('CERTIFICATE')))
    return blockProblem('the first certificate', text, 'CERTIFICATE', (pem) => new X509Certificate(pem))
  if (labels.some((label) => label.endsWith('PRIVATE KEY'))) return 'it holds a private key'
  if (labels.some((label) => label.endsWith('REQUEST'))) return 'it holds a signing request, which a CA has yet to sign'
  if (labels.includes('PKCS7')) return 'it is PKCS #7; convert it with "openssl pkcs7 -print_certs -in FILE -out NEW"'
  return formatProblem(text, 'x509', '-nokeys')
}

/** The reason why the content of a file holds no usable private key in PEM, or undefined if it holds one. */
export function keyProblem(text: string): string | undefined {
  const labels = labelsIn(text)
  // A file may hold several keys.
  if (labels.includes('PRIVATE KEY')) return blockProblem('the key', text, 'PRIVATE KEY', createPrivateKey)
  if (labels.includes('ENCRYPTED PRIVATE KEY') || /^Proc-Type: *4,ENCRYPTED/m.test(text))
    return 'the key is protected by a passphrase; remove it with "openssl pkey -in FILE -out NEW"'
  if (labels.includes('OPENSSH PRIVATE KEY')) return 'it holds an SSH key'
  if (labels.some((label) => label.endsWith('PRIVATE KEY')))
    return blockProblem('the key', text, 'PRIVATE KEY', createPrivateKey)
  if (labels.some((label) => label.endsWith('PUBLIC KEY'))) return 'it holds only a public key'
  if (labels.includes('CERTIFICATE')) return 'it holds only a certificate'
  return formatProblem(text, 'pkey', '-nocerts -nodes')
}

/** Describes a chain in which the certificate of `key` is not the first. */
export function orderProblem(chain: string, key: string): string | undefined {
  let certificates, at
  try {
    certificates = certificatesIn(chain)
    at = certificates.findIndex((certificate) => keyFor(certificate, key) !== undefined)
  } catch (error) {
    return (error as Error).message
  }
  if (at <= 0) return undefined
  const order = at === certificates.length - 1 ? 'reverse' : 'the wrong'
  return `the chain is in ${order} order: the certificate of the key is number ${at + 1}, but must come first, followed by its CAs`
}

/** The reason why TLS cannot use a readable chain with a readable key, or undefined if it can. */
export function pairProblem(cert: string, key: string): string | undefined {
  if (keyFor(new X509Certificate(firstBlock(cert, 'CERTIFICATE')), key) === undefined)
    return 'the key does not belong to the certificate'
  try {
    createSecureContext({ cert, key })
    return undefined
  } catch (error) {
    return contextProblem(error)
  }
}

/** Explains an error of `createSecureContext`. */
export function contextProblem(error: unknown): string {
  const { code = 'no error code' } = error as { readonly code?: string }
  if (code.endsWith('KEY_TOO_SMALL')) return 'a key in the chain is too short; use RSA with 2048 bits or more, or ECDSA'
  if (code.endsWith('MD_TOO_WEAK')) return 'a certificate is signed with a weak hash; have it signed with SHA-256'
  if (code.includes('_PEM_')) return 'a block is incomplete or misplaced; copy the file again'
  return `TLS does not support this kind of certificate or key (${code})`
}

function blockProblem(what: string, text: string, label: string, parse: (pem: string) => unknown): string | undefined {
  if (text.includes('-----\\n')) return 'its line ends are written as "\\n"; replace them with real line ends'
  try {
    parsed(what, firstBlock(text, label), parse)
    return undefined
  } catch (error) {
    return (error as Error).message
  }
}

/** The first unencrypted block whose label ends in `label`, or '' if none is complete. */
function firstBlock(text: string, label: string): string {
  return (
    new RegExp(`-----BEGIN (?!ENCRYPTED)[A-Z0-9 ]*${label}-----[^]*?-----END [A-Z0-9 ]+-----`).exec(text)?.[0] ?? ''
  )
}

/** `command` and `options` are those with which OpenSSL converts DER and PKCS #12. */
function formatProblem(text: string, command: string, options: string): string {
  if (text.trim() === '') return 'it is empty'
  if (text.includes('B\0E\0G\0I\0N')) return 'it is UTF-16; save it as UTF-8'
  // DER begins with the tag of a sequence, which is the character "0". In PKCS #12, the integer 3 follows the length.
  const isDer = text.startsWith('0') && /[^\P{Cc}\s]/u.test(text)
  if (!isDer) return 'it is not PEM, whose first line begins with -----BEGIN'
  if (text.slice(0, 8).includes('\x02\x01\x03'))
    return `it is PKCS #12; convert it to PEM with "openssl pkcs12 -in FILE ${options} -out NEW"`
  return `it is in DER format; convert it to PEM with "openssl ${command} -inform DER -in FILE -out NEW"`
}
