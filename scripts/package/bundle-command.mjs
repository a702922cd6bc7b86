// Bundles the coppice command into one script, which evaluates each module when it is first needed. command-loader.cjs
// runs that script from V8's code cache, which Node has only for scripts.
import { createHash } from 'node:crypto'
import { basename, join } from 'node:path'
import { bundle, COMPACT, placeOf, withDistUrl, withRequiredAddons } from './bundler.mjs'
import { DIST, manifestOf, read, root, specifierOf } from './files.mjs'
import { moduleParts } from './module-parts.mjs'

const DIR = join(DIST, 'packages', 'cli')
const SCRIPT = join(DIR, 'bundle', 'main.cjs')
/** A dynamic import of a library or of a user's file. A script cannot import by itself, so its caller does. */
const IMPORT_OUTSIDE = /\bawait import\((?!'(?:\.|@coppice\/))/g
/** The modules that the index of the protocol imports for their effects. */
const SIDE_EFFECTS = ['dispose', 'schema-messages']
const OPTIONS = {
  ...COMPACT,
  // The command runs on Node, where the runtime's `#ws` is the library itself.
  edit: (code) => code.replace("'#ws'", "'ws'"),
  // These are small, and have no native code.
  libraries: /^(zod|commander|node-diff3)(\/|$)/,
}

/** Returns the path and the content of each file of the command, and of `entry`, which is `coppice/cli`. */
export async function bundleCommand(entry, declarations) {
  const contents = `${SIDE_EFFECTS.map((name) => `import './packages/protocol/src/base/${name}.ts'`).join('\n')}
    export { runProcess } from './packages/cli/src/run-process.ts'
    export const loadLibrary = () => require('${entry.name}')`
  const [text] = (
    await bundle({
      ...OPTIONS,
      inputs: new Map([[SCRIPT, { contents }]]),
      edit: (code) => withRequiredAddons(OPTIONS.edit(code)).replace(IMPORT_OUTSIDE, 'await importOutside('),
      plugins: [moduleParts(declarations)],
      format: 'cjs',
    })
  ).values()
  // The function is the value of the script, and also the export of the file as a module.
  const script = `(typeof module === 'undefined' ? {} : module).exports =
(function (module, require, importOutside, scriptUrl) { 'use strict';
${withDistUrl(text, SCRIPT, 'scriptUrl')}})`
  // esbuild escapes the characters of strings, but not those of regular expressions.
  const code = script.replace(/[^\0-\x7f]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`)
  const hash = createHash('sha256').update(code).digest('hex').slice(0, 16)
  return new Map([
    [SCRIPT, `// ${hash}\n${code}`],
    [join(DIR, 'package.json'), JSON.stringify({ type: 'module', version: manifestOf(root).version })],
    [join(DIR, 'bin', 'package.json'), JSON.stringify({ type: 'commonjs' })],
    [join(DIR, 'bin', 'coppice.js'), read(new URL('command-loader.cjs', import.meta.url))],
    ...libraryFiles(entry),
  ])
}

/** `coppice/cli` uses the script too. With chunks for each of its commands, all other entry points would load more files. */
function libraryFiles({ file, values }) {
  const commonJs = `'use strict'
const script = require.resolve('${specifierOf(file, SCRIPT)}')
const loaded = {}
require(script)(loaded, require, (name) => import(name), require('node:url').pathToFileURL(script))
const library = loaded.exports.loadLibrary()
${values.map((name) => `exports.${name} = library.${name}\n`).join('')}`
  return [
    [`${file}.cjs`, commonJs],
    [`${file}.js`, `export { ${values.join(', ')} } from './${basename(file)}.cjs'\n`],
  ]
}

/**
 * Like `bundleCommand`, for the programs that run a user's machine. A server starts them for each group, and the process
 * again after each call that exceeds a limit, so each is one file with only the code that it needs.
 */
export async function bundleMachinePrograms() {
  const sources = ['main', 'describe-main', 'thread-main'].map((name) =>
    join(root, 'packages/machine/src/shell/isolation', `${name}.ts`),
  )
  const outputs = await bundle({ ...OPTIONS, inputs: new Map(sources.map((source) => [placeOf(source), { source }])) })
  return new Map([...outputs].map(([file, code]) => [file, withDistUrl(code, file, 'import.meta.url')]))
}
