// Which replica gives the backup: a member that is no primary, so that writers feel least of it; where
// there is no primary, the one that has most.
import type { ProcessStatus } from '@coppice/protocol'
import { askServer, CliError, EXIT } from '@coppice/server/internal/base'
import { readMachine } from '@coppice/server/internal/host'
import { devCluster, withAdmin } from '../base/context.js'
import type { Settings } from '../base/settings.js'

/** Busy servers take their time, and a backup has it. */
const PATIENCE_MS = 10_000

/** Replicas that may have all there is, best first. Rejects when none answers. */
export async function replicasToAsk(settings: Settings): Promise<readonly ProcessStatus[]> {
  return withAdmin(settings, PATIENCE_MS, async (admin) => {
    // The config servers may be what was lost.
    const view = await admin.getGroup().catch(() => undefined)
    const addresses = new Set((view?.state.servers ?? knownReplicas(settings)).map(({ address }) => address))
    const answers = await Promise.all(
      [...addresses].map((address) => askServer(admin, 'replica', address, PATIENCE_MS)),
    )
    const found = answers.flatMap((answer) => ('silence' in answer ? [] : [answer])).filter(({ epoch }) => epoch > 0)
    if (found.length > 0) return inOrder(found)
    const asked = addresses.size === 0 ? 'no config server tells of any' : [...addresses].join(', ')
    throw new CliError(EXIT.noQuorum, `no replica with data answers (${asked}); name one with --from HOST:PORT`)
  })
}

/** What this machine knows of its cluster by itself. */
function knownReplicas(settings: Settings): readonly { readonly address: string }[] {
  const machine = readMachine(settings.data)
  return devCluster(settings)?.replicas ?? (machine === undefined ? [] : [machine.replica])
}

function inOrder(found: readonly ProcessStatus[]): ProcessStatus[] {
  const newest = Math.max(...found.map(({ epoch }) => epoch))
  const led = found.some(({ role, epoch }) => role === 'primary' && epoch === newest)
  const rank = ({ role, epoch }: ProcessStatus): number => {
    if (epoch < newest) return 3
    if (role === 'spare') return 2
    return led && role === 'primary' ? 1 : 0
  }
  return found.toSorted((a, b) => rank(a) - rank(b) || b.epoch - a.epoch || b.nextIndex - a.nextIndex)
}
