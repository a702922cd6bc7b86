// Runs esbuild on the sources, with the settings that all bundles share.
import { join, relative, sep } from 'node:path'
import { build, transform } from 'esbuild'
import { ownModules } from './entries.mjs'
import { DIST, read, root, specifierOf } from './files.mjs'
import { noticesOf } from './notices.mjs'

const SOURCE_FILE = /[\\/](packages|adapters)[\\/][\w-]+[\\/]src[\\/].*\.ts$/
/** The path of a source file as an argument, with which a module starts another program. */
const PROGRAM_PATH = /((?<!\bimport)\(\s*'\.[./\w-]+)\.ts'/g
/** The constant with the URL of dist, which `withDistUrl` defines. */
const DIST_URL = 'urlOfDist'
const MODULE_URL = 'urlOfModule'
/** The module with the AWS SDK, and the text that replaces it in every bundle but its own. */
export const AWS_SDK = join(root, 'packages/server/src/backup/storage/aws-sdk.ts')
const LOAD_AWS_SDK = `import { createRequire } from 'node:module'
export const { aws } = createRequire(import.meta.url)('./aws-sdk.cjs')`
/** Less text is parsed sooner and takes less memory. Names stay, for stack traces. */
export const COMPACT = { minifyWhitespace: true, minifySyntax: true, lineLimit: 500 }

/** The place in dist of a source file that stays a file of its own, and from which a bundled one looks for others. */
export function placeOf(source) {
  const [parent, name, , ...path] = relative(root, source).split(sep)
  return join(DIST, parent, name, 'dist', ...path).replace(/\.ts$/, '.js')
}

/**
 * Returns the code of each output by its path, with the licenses of the libraries that it contains.
 *
 * - `inputs` maps each output to the source file, or to the `contents` of the module, that it is made of.
 * - `libraries` matches the libraries that are bundled. All others stay imports.
 * - `edit` gets the text and the path of each source file, and may return another text.
 * - All other options are those of esbuild.
 */
export async function bundle({ inputs, libraries, edit = (code) => code, define, plugins = [], ...options }) {
  const outputs = [...inputs.keys()]
  const { outputFiles, metafile } = await build({
    entryPoints: outputs.map((file) => ({
      in: inputs.get(file).source ?? `entry:${relative(root, file).replaceAll(sep, '/')}`,
      out: relative(DIST, file).replace(/\.c?js$/, ''),
    })),
    absWorkingDir: root,
    outdir: DIST,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node26',
    legalComments: 'inline',
    write: false,
    metafile: true,
    logLevel: 'error',
    logOverride: { 'import-is-undefined': 'error', 'ignored-bare-import': 'error' },
    define: { 'import.meta.url': MODULE_URL, ...define },
    plugins: [...plugins, { name: 'sources', setup: (hooks) => loadSources(hooks, inputs, libraries, edit) }],
    ...options,
  })
  const noticesFor = (file) => noticesOf(metafile.outputs[relative(root, file).replaceAll(sep, '/')], root)
  return new Map(outputFiles.map(({ path, text }) => [path, text + noticesFor(path)]))
}

function loadSources({ onResolve, onLoad }, inputs, libraries, edit) {
  const modules = ownModules()
  onResolve({ filter: /^entry:/ }, ({ path }) => ({ path: path.slice('entry:'.length), namespace: 'entry' }))
  onLoad({ filter: /./, namespace: 'entry' }, ({ path }) => ({ ...inputs.get(join(root, path)), resolveDir: root }))
  onResolve({ filter: /^[@#a-z][^:]*$/ }, ({ path, importer }) => {
    const isBundled = modules.has(path) || libraries.test(path) || isOfLibrary(importer)
    return isBundled ? undefined : { path, external: true }
  })
  const hasAwsSdk = [...inputs.values()].some(({ source }) => source === AWS_SDK)
  onLoad({ filter: SOURCE_FILE }, ({ path }) => {
    const code = path === AWS_SDK && !hasAwsSdk ? LOAD_AWS_SDK : edit(read(path), path)
    return { contents: withOwnUrl(code, path), loader: 'ts' }
  })
}

const isOfLibrary = (file) => relative(root, file).split(sep).includes('node_modules')

/** Gives a module the `import.meta.url` of its place in dist, so that it finds the built files beside it in every bundle. */
function withOwnUrl(code, source) {
  if (!code.includes('import.meta.url')) return code
  const place = specifierOf(join(DIST, 'bundle.js'), placeOf(source))
  return `const ${MODULE_URL} = ${DIST_URL} && /* @__PURE__ */ String(/* @__PURE__ */ new URL('${place}', ${DIST_URL}));${code.replace(PROGRAM_PATH, "$1.js'")}`
}

/** Defines the URL of dist in the code of the output `file`. `ownUrl` is an expression for the URL of that file. */
export function withDistUrl(code, file, ownUrl) {
  if (!code.includes(DIST_URL)) return code
  // A user's bundler would take `new URL(path, import.meta.url)` for an asset. Turbopack even follows variables, but
  // not the call of `String`. If the bundler writes CommonJS, the file has no URL.
  return `const ${DIST_URL} = ${ownUrl} && new URL('${specifierOf(file, DIST)}/', String(${ownUrl}));\n${code}`
}

const LATE_ADDON = /\bimport\(\s*(["'](?:lmdb|@node-rs\/crc32)["'])\s*\)/g

/** CommonJS requires the native libraries that are loaded late, because Jest and a cached script cannot import. */
export const withRequiredAddons = (code) => code.replace(LATE_ADDON, 'Promise.resolve().then(() => require($1))')

/** Converts an output to CommonJS. esbuild makes shared chunks only of ECMAScript modules. */
export async function asCommonJs(module, file) {
  const located = withDistUrl(withRequiredAddons(module), file, "require('node:url').pathToFileURL(__filename)")
  const { code } = await transform(located, {
    ...COMPACT,
    format: 'cjs',
    platform: 'node',
    target: 'node26',
    legalComments: 'inline',
  })
  return `'use strict';\n${code}`
}
