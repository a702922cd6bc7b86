// Loads the library that creates certificates, and the polyfill that must be loaded before the library. The library
// takes several MiB of memory, so this module is imported only when a certificate or a signing request is created.
// Certificates are read with node:crypto instead. The library needs @peculiar/asn1-schema and asn1js as peers.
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
