// Finds the files on which tests depend, from the paths in their source.
import { existsSync, readFileSync, statSync } from 'node:fs'
import { join, posix } from 'node:path'
import { root } from '../../scripts/setup.mjs'

/**
 * Whether a file is a test or a helper of tests.
 * @param {string} file
 */
export const isTestCode = (file) => /^test\/.*\.(ts|[cm]?js)$/.test(file)

/**
 * Returns these test files and all files that they name, directly or through their helpers.
 * @param {readonly string[]} tests Paths relative to the repository.
 */
export function usedBy(tests) {
  const used = new Set(tests)
  for (const file of used) if (isTestCode(file)) for (const each of namedBy(file)) used.add(each)
  return used
}

const namedByFile = new Map()

/** The files whose paths are strings in this file, relative to it or to the repository. */
function namedBy(file) {
  if (!namedByFile.has(file)) {
    const strings = readFileSync(join(root, file), 'utf8').match(/(?<=')[\w./-]+\.\w+(?=')/g) ?? []
    const paths = strings.flatMap((path) => [path, posix.join(file, '..', path)])
    namedByFile.set(file, paths.filter(isFile))
  }
  return namedByFile.get(file)
}

const isFile = (path) => existsSync(join(root, path)) && statSync(join(root, path)).isFile()
