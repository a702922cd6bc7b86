#!/usr/bin/env node
// Packs the adapters as tarballs, beside those of `node scripts/pack.mjs`. A project installs the ones that it needs.
//
//   node scripts/pack-adapters.mjs [DIR]          (default: ./tarballs/adapters)
import { existsSync, mkdirSync, symlinkSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { packAll } from './pack.mjs'
import { adapterDirs } from './package/entries.mjs'
import { build, install, root, setup } from './setup.mjs'

const ADAPTERS = join(root, 'adapters')

/**
 * Installs the libraries that the adapters are built against, and builds the adapters. Links let them resolve each
 * other as if they were installed.
 */
export async function buildAdapters() {
  await install(ADAPTERS, '--ignore-scripts')
  const scope = join(ADAPTERS, 'node_modules', '@coppice')
  mkdirSync(scope, { recursive: true })
  for (const dir of adapterDirs())
    if (!existsSync(join(scope, basename(dir)))) symlinkSync(dir, join(scope, basename(dir)), 'junction')
  await build(ADAPTERS)
}

if (process.argv[1] !== undefined && import.meta.url === pathToFileURL(process.argv[1]).href) {
  try {
    await setup()
    await buildAdapters()
    const into = resolve(process.argv[2] ?? join(root, 'tarballs', 'adapters'))
    for (const { filename } of packAll(into, adapterDirs())) process.stdout.write(`${join(into, filename)}\n`)
  } catch (error) {
    process.stderr.write(`${error.message}\n`)
    process.exitCode = 1
  }
}
