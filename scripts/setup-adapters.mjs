// Installs the adapters' libraries and checks the adapters' types, for `npm run suites`.
import { existsSync, mkdirSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { adapterDirs } from './package/entries.mjs'
import { manifestOf } from './package/files.mjs'
import { install, installInstead, root, step } from './setup.mjs'

const ADAPTERS = join(root, 'adapters')

/**
 * The arguments for npm that select the newest releases. The highest pin of a library stands for all that our peer range
 * allows. Any other pin under the library's own name stays in its major version, and the aliases of old versions stay.
 */
export function newestReleases(pins, peerRanges) {
  const all = Object.entries(pins).map(([name, pin]) => {
    const [, library = name, version] = /^(?:npm:(.+)@)?(.+)$/.exec(pin)
    return { name, library, version }
  })
  all.sort((a, b) => b.version.localeCompare(a.version, 'en', { numeric: true }))
  return all.flatMap(({ name, library, version }) => {
    const isHighest = all.find((other) => other.library === library).name === name
    const range = (isHighest && peerRanges[library]) || `^${version}`
    return name === library ? [`${name}@${range}`] : isHighest ? [`${name}@npm:${library}@${range}`] : []
  })
}

/** With `newest`, installs the libraries' newest releases instead of the pinned ones. */
export async function setUpAdapters({ newest = false } = {}) {
  const releases = newestReleases(manifestOf(ADAPTERS).devDependencies, manifestOf(root).peerDependencies)
  if (newest) await installInstead(ADAPTERS, releases, '--ignore-scripts')
  else await install(ADAPTERS, '--ignore-scripts')
  // The adapters are not workspaces, so links let their tests import them by name.
  const scope = join(ADAPTERS, 'node_modules', '@coppice')
  mkdirSync(scope, { recursive: true })
  for (const dir of adapterDirs())
    if (!existsSync(join(scope, basename(dir)))) symlinkSync(dir, join(scope, basename(dir)), 'junction')
  await step('checking the types of the adapters', 'node', [join(root, 'node_modules/typescript/bin/tsc')], ADAPTERS)
}
