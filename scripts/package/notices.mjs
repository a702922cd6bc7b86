// Generates the license notices of the libraries in a bundle, from esbuild's list of the bundle's inputs.
import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { manifestOf } from './files.mjs'

const LIBRARY_DIR = /^(?:.*\/)?node_modules\/(?:@[^/]+\/)?[^/]+/

/** The notices for one output of a metafile, whose paths are relative to `workingDir`. */
export function noticesOf({ inputs }, workingDir) {
  const included = Object.keys(inputs).filter((file) => inputs[file].bytesInOutput > 0)
  const libraries = new Set(included.flatMap((file) => LIBRARY_DIR.exec(file) ?? []))
  return [...libraries]
    .sort()
    .map((dir) => noticeOf(resolve(workingDir, dir)))
    .join('')
}

/** Minifiers keep a comment that begins with an exclamation mark. */
function noticeOf(dir) {
  const { name, version, license: id, author } = manifestOf(dir)
  // The package's own LICENSE has that text, which some parts of the AWS SDK lack.
  if (id === 'Apache-2.0' && author?.name !== undefined)
    return `/*! This file includes parts of ${name} ${version}, by ${author.name}, under the Apache License 2.0. */\n`
  const file = readdirSync(dir).find((each) => /^licen[cs]e/i.test(each))
  if (file === undefined) throw new Error(`${name} is bundled, but has no license file`)
  const license = readFileSync(join(dir, file), 'utf8').trim().replaceAll('*/', '* /')
  return `/*! This file includes parts of ${name} ${version}.\n\n${license}\n*/\n`
}
