// Locates files that exist only in a source checkout.
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

/**
 * The path from this module to the checkout's root. There are two candidates, because the module can be in
 * packages/cli/src/base or in the bundle in dist.
 */
const ROOTS = ['../../../..', '../../../../..']

/** Returns the path of a file in the checkout that this command was built in, or undefined for an installed package. */
export function fileOfCheckout(path: string): string | undefined {
  return ROOTS.map((root) => fileURLToPath(new URL(`${root}/${path}`, import.meta.url))).find((file) =>
    existsSync(file),
  )
}
