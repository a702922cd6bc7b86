// The faults of a program. A fault begins just before the call of its step, which lasts until the fault has had all its
// effects. Releases may differ in how fast they recover, and later steps must not depend on that.

/** How long a server is down, and how long the step then lasts. */
const OUTAGE_MS = 2_000
export const RECOVERY_MS = 6_000

export const drawServerFault = (d) => ({
  kind: d.pick(['crash', 'crash', 'pause', 'isolate', 'handover']),
  of: d.pick(['primary', 'primary', 'backup']),
})

export async function injectFault(run, { fault }) {
  const { cluster } = run
  if (fault.kind === 'kill') {
    // The servers see what they see when a client's host loses power.
    run.killed.add(fault.client)
    run.onKill?.(fault.client)
    return cutOffKilled(run)
  }
  const { primary, members } = await cluster.status()
  const backup = members.filter((id) => id !== primary).sort()[0]
  const id = fault.of === 'primary' ? primary : backup
  const later = (repair) => setTimeout(repair, OUTAGE_MS)
  switch (fault.kind) {
    case 'crash':
      later(() => cluster.restart(id))
      return cluster.crash(id)
    case 'pause':
      later(() => cluster.resume(id))
      return cluster.pause(id)
    case 'isolate':
      later(() => Promise.all([cluster.heal(), cutOffKilled(run)]))
      return cluster.partition(
        [id],
        cluster.ids.filter((other) => other !== id),
      )
    case 'handover':
      return void cluster.handover(backup)
  }
}

const cutOffKilled = ({ cluster, killed }) => cluster.partition([...killed], cluster.ids)
