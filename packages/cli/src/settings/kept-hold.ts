// Keeps a cluster's hold in `init --restore`, `join` and `recover`. Operators run those by hand, without the service's
// environment, and a switch of the data format cannot be undone.
import { join } from 'node:path'
import { holdToKeep, type Release } from '@coppice/protocol'
import { Credentials } from '@coppice/runtime'
import { adminOf, type Machine } from '@coppice/server/internal/host'
import { note } from '../base/output.ts'
import { askDowngrade } from '../inspection/downgrade.ts'
import type { HostSettings } from './host-settings.ts'
import type { ServerSettings } from './table.ts'

/** Returns the hold that groups of these data formats need, and tells the operator of it. A given hold takes precedence. */
export function keptHold({ holdVersion }: ServerSettings, formats: readonly string[]): Release | undefined {
  const hold = holdVersion === undefined ? holdToKeep(formats) : undefined
  if (hold !== undefined)
    note(
      `The data keeps the format of ${hold}, so that a downgrade stays possible. "coppice run" ends this hold, unless it has COPPICE_HOLD_VERSION=${hold}.`,
    )
  return hold
}

export function keepingHold(
  options: HostSettings['runOptions'],
  hold: Release | undefined,
): HostSettings['runOptions'] {
  if (hold === undefined) return options
  const { servers } = options
  return { ...options, servers: { ...servers, replicaFlags: [...servers.replicaFlags, '--hold-version', hold] } }
}

/** Asks the cluster that a host has just joined for its data formats. The result lacks what no replica reports. */
export async function askFormats(dataDir: string, host: Machine): Promise<string[]> {
  const admin = await adminOf(dataDir, host)
  const view = await admin.getGroup().catch(({ message }: Error) => {
    // The host has its identity by now, so it must start.
    note(
      `This host starts without a hold, unless one was given, because the cluster's data format is unknown: ${message}`,
    )
    return undefined
  })
  admin.close()
  const trust = { credentials: Credentials.open(join(dataDir, host.replica.id))! }
  const downgrade = await askDowngrade(view?.state.servers ?? [], [], { trust })
  return Object.keys(downgrade?.formats ?? {})
}
