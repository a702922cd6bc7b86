// Lets a script that plain Node runs use a TypeScript module of the tests.
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'esbuild'

/** The bundle must lie here, so that Node finds the built packages that it imports. */
const MODULES = fileURLToPath(new URL('../../node_modules', import.meta.url))

/**
 * Bundles the module with its relative imports, and imports the bundle.
 * @param {URL} url
 */
export async function importTypeScript(url) {
  const dir = mkdtempSync(join(MODULES, '.bundle-'))
  const outfile = join(dir, 'module.mjs')
  try {
    await build({ entryPoints: [fileURLToPath(url)], outfile, bundle: true, format: 'esm', packages: 'external' })
    return await import(pathToFileURL(outfile).href)
  } finally {
    rmSync(dir, { recursive: true })
  }
}
