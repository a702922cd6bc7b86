// A cluster of `coppice dev` as one side of a comparison.
import { join } from 'node:path'
import { COPPICE_STORE, type CoppiceOptions } from '@coppice/cli/bench'
import { commandOf, entryOf, ROOT, SOURCE_COMMAND } from '../harness/builds.ts'
import { startCoppice } from '../harness/coppice.ts'
import type { Side } from './side.ts'
import type { AtEnd } from './tool.ts'

interface SideOptions {
  readonly name?: string
  /** The built clone whose servers and SDK are measured. */
  readonly root?: string
  /** Measures the sources of this clone instead. */
  readonly fromSource?: boolean
  readonly parent: string
  readonly replicas: number
  readonly maxInFlight?: number
}

export async function coppiceSide(atEnd: AtEnd, given: SideOptions): Promise<Side> {
  const { name = 'Coppice', root, fromSource, parent, replicas, maxInFlight } = given
  const command = fromSource ? join(ROOT, SOURCE_COMMAND) : commandOf(root)
  const watched = (await startCoppice(atEnd, { command, parent, replicas, settings: process.env })).servers()
  const addresses = watched.slice(replicas).map(({ address }) => address)
  const sdk = fromSource ? undefined : entryOf('index', root)
  const options: CoppiceOptions = { addresses, connect: { maxInFlight }, sdk }
  return { name, replicas, store: { module: COPPICE_STORE, options }, watched }
}
