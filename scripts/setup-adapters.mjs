// Installs the adapters' libraries and checks the adapters' types, for `npm run suites`.
import { existsSync, mkdirSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { adapterDirs } from './package/entries.mjs'
import { install, root, step } from './setup.mjs'

const ADAPTERS = join(root, 'adapters')

/** The adapters are not workspaces, so links let their tests import them by name. */
export async function setUpAdapters() {
  await install(ADAPTERS, '--ignore-scripts')
  const scope = join(ADAPTERS, 'node_modules', '@coppice')
  mkdirSync(scope, { recursive: true })
  for (const dir of adapterDirs())
    if (!existsSync(join(scope, basename(dir)))) symlinkSync(dir, join(scope, basename(dir)), 'junction')
  await step('checking the types of the adapters', 'node', [join(root, 'node_modules/typescript/bin/tsc')], ADAPTERS)
}
