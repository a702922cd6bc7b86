// Bundles the entry points. They share their code in chunks, so each module is evaluated once, and a client loads no
// server. An entry point has these files:
//
//   NAME.js         for `import`, and for a `require` that can load ECMAScript modules
//   NAME.cjs        for any other `require`, such as that of Jest
//   NAME.sync.cjs   only for adapters, instead of NAME.js for `require`; it uses the chunks of NAME.js
import { join } from 'node:path'
import { X509 } from './bundle-x509.mjs'
import { asCommonJs, bundle, COMPACT, placeOf, withDistUrl } from './bundler.mjs'
import { root, specifierOf } from './files.mjs'

/** zod has too many files to load quickly, and Jest cannot require node-diff3. */
const LIBRARIES = /^(zod|node-diff3)(\/|$)/
/** The programs that the command starts in other processes and threads. */
const PROGRAMS = [
  'bench/client-process',
  'bench/coppice-store',
  'dev/attached',
  'hold/guard-process',
  'sim/seed-worker',
]
/** As an input, it gets a chunk of its own, which is evaluated before the library that needs it. */
const LEND_REQUIRE = join(root, 'packages/runtime/src/network/websocket/lend-require.ts')
const CHUNK = /(["']\.[./]*\/(?:chunks\/)?[A-Z0-9]{8})\.js(["'])/g
const LATE_CHUNK = /\bimport\(\s*("\.[^"]+\.cjs")\s*\)/g

/**
 * esbuild makes a chunk for each set of inputs that reach a module, and each dynamic import is an input. With this line,
 * all server code reaches the same modules, which then form one chunk instead of dozens.
 */
const REACH_SERVERS = "import {} from '@coppice/embedded'"
const SERVER_ENTRY = /\/(server|authority|etcd-api|monitoring)$/

export function inputOf({ source, specifier, values }) {
  const exports = `export { ${values.join(', ')} } from ${JSON.stringify(source)}`
  return { contents: SERVER_ENTRY.test(specifier) ? `${exports}\n${REACH_SERVERS}` : exports }
}

/** Only server code imports our own modules dynamically. */
const lateImports = {
  name: 'late imports',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^(\.|@coppice\/)/ }, ({ kind, path, resolveDir }) => {
      if (kind !== 'dynamic-import') return undefined
      return {
        path: path.startsWith('.') ? specifierOf(join(root, 'file'), join(resolveDir, path)) : path,
        namespace: 'late',
      }
    })
    onLoad({ filter: /./, namespace: 'late' }, ({ path }) => ({
      contents: `export * from '${path}'\n${REACH_SERVERS}`,
      resolveDir: root,
    }))
  },
}

/** Returns the path and the content of each file. Each entry point has the names of its public `values`. */
export async function bundleEntries(entries) {
  const programs = [LEND_REQUIRE, ...PROGRAMS.map((name) => join(root, 'packages/cli/src', `${name}.ts`))]
  const inputs = new Map([
    ...entries.map((entry) => [`${entry.file}.js`, inputOf(entry)]),
    ...programs.map((source) => [placeOf(source), { source }]),
  ])
  const outputs = await bundle({
    ...COMPACT,
    inputs,
    libraries: LIBRARIES,
    plugins: [lateImports],
    splitting: true,
    chunkNames: 'chunks/[hash]',
  })
  outputs.delete(placeOf(LEND_REQUIRE))
  const files = new Map([...outputs].map(([file, code]) => [file, withDistUrl(code, file, 'import.meta.url')]))
  const converted = [...outputs].filter(([file]) => !programs.some((source) => placeOf(source) === file))
  await Promise.all(
    converted.map(async ([file, code]) =>
      files.set(file.replace(/\.js$/, '.cjs'), await asCommonJs(withCommonJsChunks(code, file), file)),
    ),
  )
  // An adapter must use the same build of its library as the program that requires both.
  for (const { file } of entries.filter(({ isAdapter }) => isAdapter))
    files.set(`${file}.sync.cjs`, await asCommonJs(outputs.get(`${file}.js`), file))
  return files
}

function withCommonJsChunks(code, file) {
  return (
    code
      .replace(CHUNK, '$1.cjs$2')
      // The dynamic import of a library or of a user's file stays, because it may be an ECMAScript module.
      .replace(LATE_CHUNK, 'Promise.resolve().then(() => require($1))')
      // Bun, which needs another `#ws`, loads the ECMAScript modules.
      .replace('"#ws"', '"ws"')
      .replaceAll(`"${X509.name}"`, `"${specifierOf(file, X509.copy)}"`)
  )
}
