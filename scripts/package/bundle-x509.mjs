// Makes a CommonJS copy of the library that creates certificates. It consists of ECMAScript modules, which Jest cannot
// require.
import { join } from 'node:path'
import { bundle, COMPACT } from './bundler.mjs'
import { DIST } from './files.mjs'

export const X509 = { name: '@peculiar/x509', copy: join(DIST, 'chunks/x509.cjs') }

export function bundleX509() {
  return bundle({
    ...COMPACT,
    minifyIdentifiers: true,
    inputs: new Map([[X509.copy, { contents: `export * from '${X509.name}'` }]]),
    libraries: /./,
    format: 'cjs',
    outExtension: { '.js': '.cjs' },
  })
}
