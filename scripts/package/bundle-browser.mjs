// Bundles the entry points that have a build for browsers. An import map can name these files.
import { join } from 'node:path'
import { inputOf } from './bundle-entries.mjs'
import { bundle } from './bundler.mjs'
import { declarationFileOf } from './declare.mjs'
import { workspaceDirs } from './entries.mjs'
import { manifestOf, specifierOf } from './files.mjs'

/** Returns the path and the content of each file. */
export function bundleForBrowsers(entries, declarations) {
  const replacements = new Map(workspaceDirs().flatMap(replacementsIn))
  const inputs = entries.map(({ browserFile, specifier, source, values }) => {
    const available = declarations.exportsOf(declarationFileOf(replacements.get(source) ?? source))
    return [browserFile, inputOf({ source, specifier, values: values.filter((value) => available.has(value)) })]
  })
  const edit = (code, source) =>
    replacements.has(source)
      ? `export * from '${specifierOf(source, replacements.get(source))}'`
      : // Without its import, the flag is a global, which `define` replaces.
        code.replace('import { HAS_SERVER_HALF,', 'import {')
  return bundle({
    inputs: new Map(inputs),
    libraries: /^(zod\/|node-diff3$)/,
    edit,
    platform: 'browser',
    splitting: true,
    chunkNames: 'browser/[hash]',
    define: { HAS_SERVER_HALF: 'false' },
    minifySyntax: true,
  })
}

/** The source files of a workspace that only Node can run, each with the one that a browser uses instead. */
function replacementsIn(dir) {
  const { browser = {}, exports } = manifestOf(dir)
  const ofExports = Object.values(exports).flatMap((files) => (files.browser ? [[files.default, files.browser]] : []))
  return [...Object.entries(browser), ...ofExports].map((pair) => pair.map((file) => join(dir, file)))
}
