#!/usr/bin/env node
// Packs all public packages as tarballs, for `npm install DIR/*.tgz` in a project outside this repository.
//
//   node scripts/pack.mjs [DIR]          (default: ./tarballs; old tarballs there are removed first)
//
// Prints one line per package, with its tarball, file count and size.
import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { publicPackages } from './package/entries.mjs'
import { prepack } from './prepack.mjs'
import { root } from './setup.mjs'

export { publicPackages }

/**
 * Packs all packages, or those in `dirs`, into `into`. Returns npm's report on each: name, filename, files and size in
 * bytes.
 */
export function packAll(into, dirs = publicPackages()) {
  mkdirSync(into, { recursive: true })
  for (const file of readdirSync(into)) if (file.endsWith('.tgz')) rmSync(join(into, file))
  prepack(dirs)
  return npmPack(into, dirs)
}

/** Packs directories that are already built, without running their scripts. Returns npm's report on each. */
export function npmPack(into, dirs) {
  const args = ['pack', '--ignore-scripts', '--json', '--loglevel=error', '--pack-destination', into, ...dirs]
  const { status, stdout, stderr, error } = npm(args)
  if (status !== 0) throw new Error(`npm pack failed: ${error?.message ?? ''}\n${stderr}`)
  const packed = JSON.parse(stdout)
  return Array.isArray(packed) ? packed : Object.values(packed)
}

// Uses npm's own script when running under npm. Otherwise npm is run by name, which needs a shell on Windows because it
// is a batch file.
function npm(args) {
  const script = process.env.npm_execpath
  if (script?.endsWith('.js')) return spawnSync(process.execPath, [script, ...args], { cwd: root, encoding: 'utf8' })
  return spawnSync('npm', args, { cwd: root, encoding: 'utf8', shell: process.platform === 'win32' })
}

if (process.argv[1] !== undefined && import.meta.url === pathToFileURL(process.argv[1]).href) {
  try {
    const into = resolve(process.argv[2] ?? join(root, 'tarballs'))
    for (const { filename, files, size } of packAll(into)) {
      process.stdout.write(`${join(into, filename)}  ${files.length} files, ${Math.ceil(size / 1024)} KiB\n`)
    }
  } catch (error) {
    process.stderr.write(`${error.message}\n`)
    process.exitCode = 1
  }
}
