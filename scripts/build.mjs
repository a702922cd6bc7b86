// Builds `dist`, the content of the package `coppice`, which package/contents.mjs describes. Only packing, the tests
// that start the command and the benchmarks need it.
import { rmSync, utimesSync } from 'node:fs'
import { withBuildLock } from './package/build-lock.mjs'
import { BUNDLED_COMMAND, DIST, filesIn, runIfMain, writeIfChanged } from './package/files.mjs'
import { hashOfInputs, isBundleCurrent, STAMP } from './package/inputs.cjs'
import { installTools, isInstalled } from './setup.mjs'

/** Installs and builds unless that is done, and returns the path of the bundled command. */
export async function build() {
  if (!isInstalled() || !isBundleCurrent())
    await withBuildLock(async () => {
      await installTools()
      await updateDist()
    })
  return BUNDLED_COMMAND
}

/**
 * The caller holds the build lock. A cluster may be running from these files, so only those that change are replaced,
 * and each atomically.
 */
export async function updateDist() {
  if (isBundleCurrent()) return
  // The clock of file times can lag behind this one by a tick.
  const readAt = new Date(Date.now() - 20)
  const hash = hashOfInputs()
  // That module needs the installed tools.
  const { packageContents } = await import('./package/contents.mjs')
  const files = await packageContents()
  rmSync(STAMP, { force: true })
  for (const [file, content] of files) writeIfChanged(file, content)
  for (const file of filesIn(DIST)) if (!files.has(file)) rmSync(file, { force: true })
  writeIfChanged(STAMP, hash)
  utimesSync(STAMP, readAt, readAt)
}

runIfMain(import.meta, build)
