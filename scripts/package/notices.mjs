// Generates the license notices of the libraries in a bundle, from esbuild's list of the bundle's inputs.
import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { manifestOf } from './entries.mjs'

const LIBRARY_DIR = /^(?:.*\/)?node_modules\/(?:@[^/]+\/)?[^/]+/

/** Builds one bundle in memory, and returns its code followed by the notices. `options` are those of esbuild. */
export async function bundleWithNotices(options) {
  // esbuild is loaded here, because nothing may be installed yet when this file is imported.
  const { build } = await import('esbuild')
  const { outputFiles, metafile } = await build({ ...options, bundle: true, write: false, metafile: true })
  return outputFiles[0].text + noticesOf(Object.values(metafile.outputs)[0], options.absWorkingDir)
}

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
  const { name, version } = manifestOf(dir)
  const file = readdirSync(dir).find((each) => /^licen[cs]e/i.test(each))
  if (file === undefined) throw new Error(`${name} is bundled, but has no license file`)
  const license = readFileSync(join(dir, file), 'utf8').trim().replaceAll('*/', '* /')
  return `/*! This file includes parts of ${name} ${version}.\n\n${license}\n*/\n`
}
