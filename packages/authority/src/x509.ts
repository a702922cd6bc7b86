// The library that writes certificates, with the polyfill that must be loaded before it. It takes several MiB, so this
// module is imported only when a certificate or a request is made. Certificates are read with node:crypto.
import 'reflect-metadata'
import { cryptoProvider } from '@peculiar/x509'
import { webcrypto } from 'node:crypto'

cryptoProvider.set(webcrypto)

export {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  Pkcs10CertificateRequest,
  Pkcs10CertificateRequestGenerator,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
  type JsonGeneralName,
} from '@peculiar/x509'
