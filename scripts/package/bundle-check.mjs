// Keeps a program in a clone from importing a bundle that is older than the sources. Each entry point imports
// `#bundle-check`. The root package.json maps that to an empty module, and a package.json in dist/entries, which is not
// packed, maps it to the check.
import { join } from 'node:path'
import { DIST, manifestOf, root } from './files.mjs'

const NAME = '#bundle-check'
/** A copy of dist has no sources beside it, and is not checked. */
const CHECK = `const inputs = \`\${__dirname}/../../scripts/package/inputs.cjs\`
if (require('node:fs').existsSync(inputs) && !require(inputs).isBundleCurrent())
  throw new Error('dist is older than the sources: run "npm run setup" to import those, or "npm run build"')
`

/** Adds the check to `files`, which has the content of dist by path. */
export function addBundleCheck(files, entries) {
  const { type, imports } = manifestOf(root)
  const prepend = (file, line) => files.has(file) && files.set(file, line + files.get(file))
  for (const { file } of entries) {
    prepend(`${file}.js`, `import '${NAME}';\n`)
    for (const ending of ['.cjs', '.sync.cjs']) prepend(file + ending, `'use strict';require('${NAME}');\n`)
  }
  // esbuild sets neither condition for an import, so the bundle of a user's machine does not contain the check.
  const check = { 'module-sync': './bundle-check.cjs', require: './bundle-check.cjs', default: './empty.js' }
  files.set(join(DIST, 'entries/package.json'), JSON.stringify({ type, imports: { ...imports, [NAME]: check } }))
  files.set(join(DIST, 'entries/bundle-check.cjs'), CHECK)
  files.set(join(root, imports[NAME].default), 'export {}\n')
  files.set(join(root, imports[NAME].require), "'use strict'\n")
}
