// Builds the entry points as CommonJS, for a `require` that cannot load an ECMAScript module: that of Jest, and of Node
// before 20.19 and 22.12. The export conditions of package.json give all others the one build that `import` loads.
// Entry points share their code in chunks, so each module is evaluated once, and a client loads no server.
import { readFileSync } from 'node:fs'
import { basename, dirname, join, relative, sep } from 'node:path'
import { declaredExports } from './commonjs-types.mjs'
import { ENTRY_DIR, specifierOf } from './entries.mjs'
import { noticesOf } from './notices.mjs'
import { withOwnUrl } from './own-url.mjs'

const CHUNK_DIR = 'commonjs'
const LATE_ADAPTER = 'late-adapter.cjs'
/** These libraries have no CommonJS build and are imported statically, so they are bundled. */
const BUNDLED_LIBRARIES = /^https?-proxy-agent$/
/** The dynamic import of a chunk. That of a library or of a user's file stays, because it may need `import`. */
const IMPORT_OF_CHUNK = /\bimport\(("\.[^"]+\.cjs")\)/g

/** Returns the path and content of each file. `dist` has the ECMAScript modules of `entries`. */
export async function commonJsFiles(dist, entries) {
  const { build, transform } = await import('esbuild')
  // esbuild splits only ECMAScript modules into chunks, so each one is converted afterwards.
  const { outputFiles, metafile } = await build({
    entryPoints: entries.map(({ file, path }) => ({ in: file, out: `${ENTRY_DIR}/${path}` })),
    absWorkingDir: dist,
    outdir: dist,
    chunkNames: `${CHUNK_DIR}/[hash]`,
    outExtension: { '.js': '.cjs' },
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    legalComments: 'inline',
    write: false,
    metafile: true,
    logLevel: 'error',
    plugins: [ownModules(dist)],
  })
  const converted = outputFiles.map(async ({ path, text }) => {
    const options = { format: 'cjs', platform: 'node', target: 'node20', legalComments: 'inline' }
    const module = definitionOfBundleUrl(text, path, dist) + text
    const { code } = await transform(
      module.replace(IMPORT_OF_CHUNK, 'Promise.resolve().then(() => require($1))'),
      options,
    )
    const output = metafile.outputs[relative(dist, path).split(sep).join('/')]
    return [path, `'use strict';\n${code}${noticesOf(output, dist)}`]
  })
  const files = new Map(await Promise.all(converted))
  const late = join(dist, CHUNK_DIR, LATE_ADAPTER)
  files.set(late, readFileSync(new URL(LATE_ADAPTER, import.meta.url), 'utf8'))
  for (const { path, file } of entries.filter(({ isAdapter }) => isAdapter)) {
    const own = join(dist, ENTRY_DIR, `${path}.cjs`)
    const kinds = JSON.stringify(await declaredExports(join(dist, file)))
    const standIn = `require('${specifierOf(own, late)}')('coppice/${path}', () => import('./${basename(path)}.js'), ${kinds})`
    files.set(own, withFallback(files.get(own), standIn))
  }
  return files
}

/** Exports the value of `standIn` if the code requires a library that has only ECMAScript modules. */
function withFallback(code, standIn) {
  return `'use strict';
try {
${code}
} catch (error) {
  if (error.code !== 'ERR_REQUIRE_ESM') throw error;
  module.exports = ${standIn};
}
`
}

function definitionOfBundleUrl(code, file, dist) {
  if (!code.includes('bundleUrl')) return ''
  const place = relative(dirname(file), join(dist, 'bundle.js')).split(sep).join('/')
  return `const bundleUrl = new URL('${place}', require('node:url').pathToFileURL(__filename));\n`
}

const ownModules = (dist) => ({
  name: 'own modules',
  setup({ onResolve, onLoad }) {
    // Bun, which needs the runtime's other `#ws`, requires the ECMAScript modules.
    onResolve({ filter: /^#ws$/ }, () => ({ path: 'ws', external: true }))
    onResolve({ filter: /^[@a-z]/ }, ({ path, importer }) =>
      importer.startsWith(`${dist}${sep}`) && !BUNDLED_LIBRARIES.test(path) ? { path, external: true } : undefined,
    )
    onLoad({ filter: /\.js$/ }, async ({ path }) =>
      path.startsWith(`${dist}${sep}`)
        ? { contents: await withOwnUrl(readFileSync(path, 'utf8'), path, dist) }
        : undefined,
    )
  },
})
