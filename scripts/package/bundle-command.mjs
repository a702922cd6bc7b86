// Bundles the coppice command into a few files, beside its modules. Node starts the bundle in less than half the time
// that it needs to resolve and link hundreds of modules.
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join, relative, sep } from 'node:path'
import { root } from './setup.mjs'

const require = createRequire(import.meta.url)
/**
 * The libraries that are bundled: small ones without native code or `require` calls. All others are loaded from
 * node_modules.
 */
const LIBRARIES_WITHIN = /^zod(\/|$)/
const ENTRY = "'../dist/main.js'"

/**
 * `dir` is the command's package, in which all imports of our packages are relative paths. Returns the path of the
 * program.
 */
export async function putCommandWhole(dir) {
  // esbuild is loaded here, because nothing may be installed yet when this file is imported.
  const { build } = require('esbuild')
  const outdir = join(dir, 'whole')
  await build({
    entryPoints: [join(dir, 'dist', 'main.js')],
    absWorkingDir: root,
    outdir,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    // Less text is parsed sooner and takes less memory. Names stay, for stack traces.
    minifyWhitespace: true,
    lineLimit: 200,
    legalComments: 'inline',
    logLevel: 'error',
    plugins: [librariesOutside, oneLanguage, pureIndexFiles, ownPlaces(outdir)],
  })
  const program = join(dir, 'bin', 'coppice.js')
  const code = readFileSync(program, 'utf8')
  if (!code.includes(ENTRY)) throw new Error(`${relative(root, program)} does not import ${ENTRY}`)
  writeFileSync(program, code.replace(ENTRY, "'../whole/main.js'"))
  return program
}

const librariesOutside = {
  name: 'libraries outside',
  setup({ onResolve }) {
    // The command runs on Node, where the runtime's `#ws` is the library itself.
    onResolve({ filter: /^#ws$/ }, () => ({ path: 'ws', external: true }))
    onResolve({ filter: /^[^./]/ }, ({ path, kind }) =>
      kind === 'entry-point' || LIBRARIES_WITHIN.test(path) ? undefined : { path, external: true },
    )
  },
}

/** The command uses only English messages, so zod's other locales are left out. */
const oneLanguage = {
  name: 'one language',
  setup({ onLoad }) {
    onLoad({ filter: /[\\/]zod[\\/]v4[\\/]locales[\\/]index\.js$/ }, () => ({
      contents: "export { default as en } from './en.js'",
    }))
  },
}

/** Importing a name from an index file of the server package loads the module of that name, and not all others. */
const pureIndexFiles = {
  name: 'pure index files',
  setup({ onResolve }) {
    onResolve({ filter: /\/server\/dist\/[a-z]+\/index\.js$/ }, ({ path, resolveDir }) => ({
      path: join(resolveDir, path),
      sideEffects: false,
    }))
  },
}

/** Each bundled module keeps its original `import.meta.url`, so that it still finds the files beside it. */
const ownPlaces = (outdir) => ({
  name: 'own places',
  setup({ onLoad }) {
    const { transform } = require('esbuild')
    onLoad({ filter: /[\\/]dist[\\/].*\.js$/ }, async ({ path }) => {
      if (path.includes(`${sep}node_modules${sep}`)) return undefined
      // esbuild drops the unused parts of zod only if it is imported as a namespace.
      const code = readFileSync(path, 'utf8').replace("import { z } from 'zod'", "import * as z from 'zod'")
      if (!code.includes('import.meta.url')) return { contents: code }
      const place = relative(outdir, dirname(path)).split(sep).join('/')
      const here = `const placeOfThisModule = new URL('${place}/module.js', import.meta.url).href\n`
      const define = { 'import.meta.url': 'placeOfThisModule' }
      return { contents: here + (await transform(code, { define, format: 'esm', target: 'node20' })).code }
    })
  },
})
