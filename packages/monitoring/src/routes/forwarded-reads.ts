// F6: a standby forwards linearizable reads, so its probes ask whether a member serves them.
import type { Configuration, ReplicaStats } from '@coppice/protocol'
import { askHttp, type Connect } from '@coppice/runtime'

const TIMEOUT_MS = 2_000

interface Replica {
  readonly group: string
  readonly connect?: Connect | undefined
  stats(): ReplicaStats | undefined
  configuration(): Promise<Configuration | undefined>
  whyNotReady(): Promise<string | undefined>
}

/** Returns why the clients of this replica get no linearizable reads, or undefined if they do. */
export async function whyNoReads(replica: Replica): Promise<string | undefined> {
  const problem = await replica.whyNotReady()
  const stats = problem === undefined ? undefined : replica.stats()
  if (stats?.standbyLagMs === undefined) return problem
  // A standby is current only if a member that hears from the config leader has just answered it.
  return stats.standbyProblem === undefined || (await reachesMember(replica))
    ? undefined
    : 'it is a standby, and reaches no member that serves reads'
}

async function reachesMember({ group, connect, configuration }: Replica): Promise<boolean> {
  const { members = [], servers = [] } = (await configuration()) ?? {}
  if (connect === undefined) return false
  // A former member may be a standby too, and must not pass the question on.
  const call = { group, query: { local: '' }, withinMs: TIMEOUT_MS }
  const asked = servers
    .filter(({ id }) => members.includes(id))
    .map(async ({ address }) => {
      const { status } = await askHttp(address, '/readyz/linearizable_read', connect, call)
      if (status !== 200) throw new Error(`${address} serves no reads`)
    })
  return Promise.any(asked).then(
    () => true,
    () => false,
  )
}
