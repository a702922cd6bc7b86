// Lets a program in a clone import `coppice` without a build. Node resolves that name through `exports` in package.json,
// so each file that is named there gets one line that exports the list in `entries`.
import { rmSync } from 'node:fs'
import { entryPoints } from './entries.mjs'
import { hasContent, read, specifierOf, writeIfChanged } from './files.mjs'
import { isBundleCurrent, STAMP } from './inputs.cjs'

function links() {
  return entryPoints().flatMap(({ file, list }) => {
    const path = specifierOf(file, list)
    const others = /\bdefault\b.*\} from/.test(read(list)) ? `export { default } from '${path}'\n` : ''
    return [
      ...['.js', '.d.ts', '.d.cts'].map((ending) => [file + ending, `export * from '${path}'\n${others}`]),
      ...['.cjs', '.sync.cjs'].map((ending) => [file + ending, `module.exports = require('${path}')\n`]),
    ]
  })
}

/** Whether an import of `coppice` gets the code as it is now, from the sources or from a bundle. */
export const isImportable = () => isBundleCurrent() || links().every(([file, code]) => hasContent(file, code))

/**
 * Replaces the entry points, unless their bundle is current. The caller holds the build lock. The rest of an outdated
 * bundle stays, because a cluster may be running from it.
 */
export function linkSources() {
  if (isBundleCurrent()) return
  rmSync(STAMP, { force: true })
  for (const [file, code] of links()) writeIfChanged(file, code)
  // A browser cannot load the sources.
  for (const { browserFile } of entryPoints()) if (browserFile !== undefined) rmSync(browserFile, { force: true })
}
