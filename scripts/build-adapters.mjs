// Builds the adapters with their libraries, which checks their types, for `npm run suites`.
import { existsSync, mkdirSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { adapterDirs } from './package/entries.mjs'
import { build, install, root } from './setup.mjs'

const ADAPTERS = join(root, 'adapters')

/**
 * Installs the libraries that the adapters are built against, and builds the adapters. Links let them resolve each
 * other as if they were installed.
 */
export async function buildAdapters() {
  await install(ADAPTERS, '--ignore-scripts')
  const scope = join(ADAPTERS, 'node_modules', '@coppice')
  mkdirSync(scope, { recursive: true })
  for (const dir of adapterDirs())
    if (!existsSync(join(scope, basename(dir)))) symlinkSync(dir, join(scope, basename(dir)), 'junction')
  await build(ADAPTERS)
}
