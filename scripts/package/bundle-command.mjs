// Bundles the coppice command into one script, which evaluates each module when it is first needed. Node starts it in a
// fraction of the time that it needs to resolve and link hundreds of modules. command-loader.cjs runs the script.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { dirname, join, sep } from 'node:path'
import { directImports, singleExports } from './direct-imports.mjs'
import { writeIfChanged } from './entries.mjs'
import { bundleWithNotices } from './notices.mjs'
import { withOwnUrl } from './own-url.mjs'

/** The libraries that are bundled: small ones without native code. All others are loaded from node_modules. */
const BUNDLED_LIBRARIES = /^(zod|commander|node-diff3)(\/|$)/
/** A dynamic import of a library or of a user's file. A script cannot import by itself, so the loader does it. */
const IMPORT_OUTSIDE = /\bawait import\((?!['"](?:\.|\/|[A-Za-z]:))/g

/** The files that determine the bundle, apart from the packages. */
export const BUNDLER_FILES = [
  'bundle-command.mjs',
  'bundle-client.mjs',
  'notices.mjs',
  'own-url.mjs',
  'direct-imports.mjs',
  'command-loader.cjs',
].map((name) => new URL(name, import.meta.url))

/** `dir` is the command's package, in which all imports of our packages are relative paths. */
export async function bundleCommand(dir) {
  const outdir = join(dir, 'bundle')
  const text = await bundle(join(dir, 'dist', 'run-process.js'), dir, outdir, {
    format: 'cjs',
    banner: { js: "(function (module, require, importOutside, bundleUrl) { 'use strict';" },
    footer: { js: '})' },
  })
  // esbuild escapes the characters of strings, but not those of regular expressions.
  const code = text.replace(/[^\0-\x7f]/g, (char) => `\\u${hex(char)}`)
  const hash = createHash('sha256').update(code).digest('hex').slice(0, 16)
  writeIfChanged(join(outdir, 'main.cjs'), `// ${hash}\n${code}`)
  writeIfChanged(join(dir, 'bin', 'package.json'), JSON.stringify({ type: 'commonjs' }))
  writeIfChanged(join(dir, 'bin', 'coppice.js'), readFileSync(new URL('command-loader.cjs', import.meta.url), 'utf8'))
}

/**
 * Replaces the programs of a machine's process and of its thread with bundles. A server starts both for each group, and
 * the process again after each call that exceeds a limit. `dir` is the machine's package.
 */
export async function bundleMachinePrograms(dir) {
  const outdir = join(dir, 'dist', 'shell', 'isolation')
  const banner = { js: 'const bundleUrl = import.meta.url, importOutside = (name) => import(name);' }
  for (const file of ['main.js', 'thread-main.js'].map((name) => join(outdir, name)))
    writeIfChanged(file, await bundle(file, dir, outdir, { format: 'esm', banner }))
}

/** Returns the code of `entry`, a module of the package in `dir`, as one file for `outdir`. */
function bundle(entry, dir, outdir, options) {
  return bundleWithNotices({
    ...options,
    entryPoints: [entry],
    absWorkingDir: dir,
    platform: 'node',
    target: 'node20',
    // Less text is parsed sooner and takes less memory. Names stay, for stack traces.
    minifyWhitespace: true,
    lineLimit: 200,
    legalComments: 'inline',
    logLevel: 'error',
    plugins: [singleExports, externalLibraries, oneLanguage, ownModules(dirname(dir), outdir)],
  })
}

const hex = (char) => char.charCodeAt(0).toString(16).padStart(4, '0')

const externalLibraries = {
  name: 'external libraries',
  setup({ onResolve }) {
    // The command runs on Node, where the runtime's `#ws` is the library itself.
    onResolve({ filter: /^#ws$/ }, () => ({ path: 'ws', external: true }))
    onResolve({ filter: /^(?:[@a-z][^:]*|node:.*)$/ }, ({ path }) =>
      BUNDLED_LIBRARIES.test(path) ? undefined : { path, external: true },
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

const ownModules = (packages, outdir) => ({
  name: 'own modules',
  setup({ onLoad }) {
    const withDirectImports = directImports()
    onLoad({ filter: /\.js$/, namespace: 'file' }, async ({ path }) => {
      if (!path.startsWith(`${packages}${sep}`)) return undefined
      const code = withDirectImports(readFileSync(path, 'utf8'), path)
        // esbuild drops the unused parts of zod only if it is imported as a namespace.
        .replace("import { z } from 'zod'", "import * as z from 'zod'")
        .replace(IMPORT_OUTSIDE, 'await importOutside(')
      return { contents: await withOwnUrl(code, path, outdir) }
    })
  },
})
