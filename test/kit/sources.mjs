// Searches the sources of all packages, for tests of a rule that holds everywhere.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const PACKAGES = fileURLToPath(new URL('../../packages', import.meta.url))

/**
 * The files that match, sorted, as `PACKAGE/src/PATH`.
 * @param {RegExp} pattern
 */
export function sourcesWith(pattern) {
  const packages = readdirSync(PACKAGES, { withFileTypes: true }).filter((entry) => entry.isDirectory())
  return packages
    .flatMap(({ name }) =>
      readdirSync(join(PACKAGES, name, 'src'), { recursive: true, encoding: 'utf8' }).map(
        (file) => `${name}/src/${file.replaceAll('\\', '/')}`,
      ),
    )
    .filter((file) => file.endsWith('.ts') && pattern.test(readFileSync(join(PACKAGES, file), 'utf8')))
    .sort()
}
