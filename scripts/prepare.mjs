// The scripts `prepare` and `prepack`, which build the package when it is packed or installed from a git URL. npm runs
// only `prepare` for a git URL. pnpm runs `npm install` in its clone, and then `prepack`.
import { realpathSync } from 'node:fs'
import { updateDist } from './build.mjs'
import { withBuildLock } from './package/build-lock.mjs'
import { root, runIfMain } from './package/files.mjs'
import { beginPack } from './package/packing.mjs'
import { linkSources } from './package/source-links.mjs'
import { installTools } from './setup.mjs'

const { npm_command: command, npm_config_local_prefix: project, npm_lifecycle_event: script } = process.env

async function prepare() {
  // `npx coppice` in a clone links the clone into npm's cache, which runs `prepare`, perhaps while nothing is installed
  // yet. A failure would leave that cache entry broken.
  if (command === 'exec') return
  const isForClone =
    script === 'prepare' && command !== undefined && command !== 'pack' && realpathSync(project) === root
  await withBuildLock(async () => {
    if (isForClone) return linkSources()
    // `npm pack` may be the first command in a clone. Every other caller has installed the dependencies.
    if (command === 'pack') await installTools({ onlyToPack: true })
    await updateDist()
    if (command === 'pack') beginPack()
  })
}

runIfMain(import.meta, prepare)
