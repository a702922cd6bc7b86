// Bundles the AWS SDK into one file, which all other bundles load when they first use S3. As a dependency, the SDK would
// add 23 MB to every install, with dependencies that it does not pin.
import { AWS_SDK, bundle, COMPACT, placeOf } from './bundler.mjs'

export function bundleAwsSdk() {
  return bundle({
    ...COMPACT,
    // Users read the messages of this library's errors, and not its stack traces.
    minifyIdentifiers: true,
    inputs: new Map([[placeOf(AWS_SDK).replace(/\.js$/, '.cjs'), { source: AWS_SDK }]]),
    libraries: /./,
    format: 'cjs',
    outExtension: { '.js': '.cjs' },
    // Only the ECMAScript modules let esbuild leave out the other hundred operations of S3.
    mainFields: ['module', 'main'],
    conditions: ['module'],
    // The warning is about later releases of the SDK, which a user of this file cannot get.
    define: { 'process.env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED': '"true"' },
  })
}
