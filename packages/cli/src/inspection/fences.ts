// Finds servers on this host that may not start, because their cluster was replaced or their recovery is incomplete.
import type { Finding } from '@coppice/monitoring/diagnostics'
import { hasStore, fenceOf } from '@coppice/runtime/server'
import { fencedHostIn } from '@coppice/server/internal/host'
import type { ServerHere } from './local-servers.ts'

export async function fenceFindings(here: readonly ServerHere[], dataDir: string): Promise<Finding[]> {
  const fence = here.map(({ dir }) => fenceOf(dir)).find(Boolean)
  if (fence === undefined) return []
  const host = fencedHostIn(dataDir)
  const { explainFence, isInterrupted } = await import('@coppice/server/internal/backup/operations')
  // `next` is empty, because the fence's message already ends with the next step.
  const interrupted = here.find(({ dir }) => isInterrupted(dir))
  if (interrupted !== undefined) return [{ name: 'fenced', cause: fenceOf(interrupted.dir)!, effect: '', next: '' }]
  const explanation = hasStore(host.replicaDir, 'replica') ? await explainFence(host) : undefined
  const elsewhere = {
    cause: fence.split('. ')[0]!,
    effect: "The old cluster's replicas may hold writes that the new cluster lacks",
    next: 'Keep their data directories, and run on each: coppice doctor --data REPLICA_DIR',
  }
  const { cause, effect, next } = explanation ?? elsewhere
  return [{ name: 'fenced', cause, effect, next }]
}
