// Finds the test files, and reads their names: SUBJECT[.KIND][.nightly].test.ts. test/README.md explains the kinds.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../scripts/setup.mjs'

/** All test files, relative to the repository. */
export const TEST_FILES = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.test.ts'))
  .map((file) => `test/${file.replaceAll('\\', '/')}`)
  .sort()

/**
 * What stands between the subject and `.test.ts`, such as `process` or `sim.nightly`. It is empty for a unit test.
 * @param {string} file
 */
const suffixOf = (file) => file.split('/').at(-1).split('.').slice(1, -2).join('.')

/** @param {string[]} suffixes */
export const filesWith = (...suffixes) => TEST_FILES.filter((file) => suffixes.includes(suffixOf(file)))

/**
 * A serial file runs with no other test beside it. Its tests assert that no failover occurs, depend on leases of a
 * second or less, or run programs that log a warning when they are stalled.
 * @param {string} file
 */
export const isSerial = (file) => suffixOf(file).startsWith('serial')
