// The packages of a release, for tests that run its servers and its clients.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { connectAdmin } from '@coppice/clerk'
import type { connect } from '@coppice/vkv'
import { RELEASES, unpackPackages } from '../../released/archive.mjs'

/** The release from which a rolling upgrade, a hold and a downgrade work. */
export const PREVIOUS = RELEASES.at(-1)!

export interface Installed {
  /** The release's `coppice` command. */
  readonly command: string
  readonly client: { readonly connect: typeof connect; readonly connectAdmin: typeof connectAdmin }
}

/** Installs a release in `project`. The result is also an option of `Cluster.start`. */
export async function install(project: string, release: string): Promise<Installed> {
  const scope = join(unpackPackages(project, release), '@coppice')
  const load = (name: string) => import(/* @vite-ignore */ pathToFileURL(join(scope, name, 'dist/index.js')).href)
  const [vkv, clerk] = [await load('vkv'), await load('clerk')]
  return {
    command: join(scope, 'cli/dist/main.js'),
    client: { connect: vkv.connect, connectAdmin: clerk.connectAdmin },
  }
}
