// Replaces the module behind `import 'coppice'` with one bundle for Node and one for browsers. Node would otherwise
// resolve and link hundreds of modules, and an application's bundler would keep code that only servers need.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { manifestOf, specifierOf, writeIfChanged } from './entries.mjs'
import { bundleWithNotices } from './notices.mjs'

const INVALID_VALUE = 'vkv/dist/client/values/invalid-value.js'
/**
 * The modules that stay outside: the error classes, so that `instanceof` works across entry points, and the import of
 * ws, which depends on its package's manifest and on the order of evaluation.
 */
const SHARED = ['protocol/dist/contracts/errors.js', INVALID_VALUE, 'runtime/dist/websocket/ws.js']

/** `packages` is the directory of the packages, in which all imports between them are relative paths. */
export async function bundleClient(packages) {
  const dir = join(packages, 'vkv')
  const entry = join(dir, 'dist', 'index.js')
  const [node, browser] = await Promise.all(['node', 'browser'].map((platform) => bundle(packages, entry, platform)))
  writeIfChanged(entry, node)
  writeIfChanged(join(dir, 'dist', 'browser.js'), browser)
  const manifest = { ...manifestOf(dir), browser: { './dist/index.js': './dist/browser.js' } }
  writeIfChanged(join(dir, 'package.json'), JSON.stringify(manifest))
  const shared = join(packages, INVALID_VALUE)
  writeIfChanged(
    shared,
    readFileSync(shared, 'utf8').replace('protocol/dist/index.js', 'protocol/dist/contracts/errors.js'),
  )
}

function bundle(packages, entry, platform) {
  const shared = SHARED.map((file) => join(packages, file))
  const ownModules = ({ onLoad, onResolve, resolve }) => {
    // Without its import, the flag is a global, which `define` replaces.
    if (platform === 'browser')
      onLoad({ filter: /protocol.dist.codec.[\w-]+\.js$/ }, ({ path }) => ({
        contents: readFileSync(path, 'utf8').replace('import { HAS_SERVER_HALF,', 'import {'),
      }))
    onResolve({ filter: /^\./ }, async ({ path, kind, resolveDir, pluginData }) => {
      if (pluginData === 'own' || !resolveDir.startsWith(packages)) return undefined
      const found = await resolve(path, { kind, resolveDir, pluginData: 'own' })
      if (shared.includes(found.path)) return { path: specifierOf(entry, found.path), external: true }
      return { path: found.path, errors: found.errors, sideEffects: /\/(dispose|schema-messages)\.js$/.test(path) }
    })
  }
  return bundleWithNotices({
    stdin: {
      contents:
        "import './protocol/dist/base/dispose.js'; import './protocol/dist/base/schema-messages.js'; export * from './vkv/dist/index.js'",
      resolveDir: packages,
    },
    absWorkingDir: packages,
    format: 'esm',
    platform,
    ...(platform === 'browser' && {
      define: { HAS_SERVER_HALF: 'false' },
      minifySyntax: true,
    }),
    logLevel: 'error',
    logOverride: { 'import-is-undefined': 'error' },
    plugins: [{ name: 'own modules', setup: ownModules }],
  })
}
