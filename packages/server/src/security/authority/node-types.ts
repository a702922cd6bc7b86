// The Node types that our declarations mention. In a program that is compiled without Node's types, these become `any`
// and nothing else is affected.

/** @ts-ignore */
export type { webcrypto, X509Certificate } from 'node:crypto'
