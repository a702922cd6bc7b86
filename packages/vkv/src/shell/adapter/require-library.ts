// Rejects versions of a library that an adapter was not tested with. The check is needed because package managers only
// warn about a mismatched peer dependency, and another major version of the library may silently change what it expects
// from a store.
import { existsSync, readFileSync } from 'node:fs'
import { CoppiceError } from '@coppice/protocol'

/**
 * Throws INVALID_ARGUMENT if the installed version of `library` is not among the `supported` versions. Each entry is a
 * major version (`'5'`), or before 1.0 a minor version (`'0.5'`), or the oldest release of one that works (`'5.2.1'`).
 * `from` is the adapter's `import.meta.url`. In a bundled application there is no installed library to inspect, so
 * nothing is checked.
 */
export function requireLibrary(library: string, supported: readonly string[], from: string | undefined): void {
  const version = installedVersion(library, from)
  if (version === undefined || supported.some((entry) => isIn(entry, version))) return
  const names = supported.map((entry) => (lineOf(entry) === entry ? entry : `${lineOf(entry)} (from ${entry})`))
  const message =
    `${library} ${version} is installed, but Coppice's adapter supports only these versions of it: ` +
    `${names.join(', ')}. Run "npm install ${library}@${lineOf(supported.at(-1)!)}".`
  throw new CoppiceError(message, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
}

/** The major version of a release, or before 1.0 its minor version. Any other entry stays as it is. */
function lineOf(entry: string): string {
  const parts = entry.split('.')
  return parts.length < 3 ? entry : parts.slice(0, parts[0] === '0' ? 2 : 1).join('.')
}

function isIn(entry: string, version: string): boolean {
  return version.startsWith(`${lineOf(entry)}.`) && version.localeCompare(entry, 'en', { numeric: true }) >= 0
}

function installedVersion(library: string, from: string | undefined): string | undefined {
  if (from === undefined || !from.startsWith('file:') || !from.includes('/node_modules/')) return undefined
  // Many libraries do not export their package.json, and webpack removes `createRequire`, so this searches as Node does.
  const parts = from.split('/')
  const dirs = parts.map((_, i) => parts.slice(0, -i - 1).join('/')).filter((dir) => dir.length >= 'file://'.length)
  const file = dirs
    .map((dir) => new URL(`${dir}/node_modules/${library}/package.json`))
    .find((each) => existsSync(each))
  return file === undefined ? undefined : (JSON.parse(readFileSync(file, 'utf8')) as { version?: string }).version
}
