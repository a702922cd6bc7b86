// A fleet's leases and watches through restarts. Returns its stats by the names of their rows.
import { setTimeout as sleep } from 'node:timers/promises'
import { note } from '../../dist/base/tool.js'
import { usageOf } from '../../dist/idle/usage.js'

/** Longer than a lease, so that a lease that is no longer renewed has expired. */
const LAST_WAIT_MS = 12_000
const CHANGE_EVERY_MS = 5_000

export async function measureRestarts(system, fleet, { clients, warmUp, seconds, pause }) {
  await sleep(1_000 * warmUp)
  const percent = await cpuPercent(system, () => sleep(1_000 * seconds))
  const { pssMiB } = usageOf(system.pids())
  note(`${clients} clients take ${percent.toFixed(1)} % of a core and ${pssMiB.toFixed(0)} MiB`)
  const faultsEnded = new AbortController()
  const publishing = (async () => {
    while (!faultsEnded.signal.aborted) await Promise.all([fleet.publisher('publish'), sleep(CHANGE_EVERY_MS)])
  })()
  let explained = await system.epochs()
  for (const member of [0, 1, 2, 'primary']) {
    note(member === 'primary' ? 'killing the primary' : `restarting member ${member + 1}`)
    explained += await (member === 'primary' ? system.killPrimary() : system.restart(member))
    await sleep(1_000 * pause)
    note(`${(await fleet.publisher('countKeys')) - 1} leases are left`)
  }
  faultsEnded.abort()
  await publishing
  const changes = await fleet.publisher('publish')
  await sleep(LAST_WAIT_MS)
  return {
    'CPU per client, µs/s': (10_000 * percent) / clients,
    'memory per client, KiB': (1_024 * pssMiB) / clients,
    'lost leases': clients + 1 - (await fleet.publisher('countKeys')),
    'wrong watches': (await fleet.all('wrongWatches', changes)).length,
    'further failovers': Math.max(0, (await system.epochs()) - explained),
    'latest event, ms': (await fleet.all('takeLatencies')).reduce((a, b) => Math.max(a, b), 0),
  }
}

async function cpuPercent(system, run) {
  const [began, before] = [performance.now(), usageOf(system.pids()).cpuMs]
  await run()
  const elapsedMs = performance.now() - began
  return (100 * (usageOf(system.pids()).cpuMs - before)) / elapsedMs
}
