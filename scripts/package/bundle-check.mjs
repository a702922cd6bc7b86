// Keeps a program in a clone from importing a bundle that is older than the sources. Each entry point imports
// `#bundle-check`. The root package.json maps that to an empty module, and a package.json in dist/entries, which is not
// packed, maps it to the check.
import { join } from 'node:path'
import { DIST, manifestOf, root } from './files.mjs'

const NAME = '#bundle-check'
/** A copy of dist has no sources beside it, and is not checked. */
const CHECK = `import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'

const inputs = \`\${import.meta.dirname}/../../scripts/package/inputs.cjs\`
if (existsSync(inputs) && !createRequire(import.meta.url)(inputs).isBundleCurrent())
  throw new Error('dist is older than the sources: run "npm run setup" to import those, or "npm run build"')
`

/** Adds the check to `files`, which has the content of dist by path. */
export function addBundleCheck(files, entries) {
  for (const { file } of entries) files.set(`${file}.js`, `import '${NAME}';\n${files.get(`${file}.js`)}`)
  const { type, imports } = manifestOf(root)
  // Only Node sets this condition, so the bundle of a user's machine does not contain the check.
  const check = { 'module-sync': './bundle-check.js', default: './empty.js' }
  files.set(join(DIST, 'entries/package.json'), JSON.stringify({ type, imports: { ...imports, [NAME]: check } }))
  files.set(join(DIST, 'entries/bundle-check.js'), CHECK)
  files.set(join(root, imports[NAME]), 'export {}\n')
}
