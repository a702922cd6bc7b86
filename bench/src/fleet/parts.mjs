// The two measurements. Each returns its stats by the names of their rows.
import { setTimeout as sleep } from 'node:timers/promises'
import { median } from '../../dist/base/stats.js'
import { note } from '../../dist/base/tool.js'
import { usageOf } from '../../dist/idle/usage.js'

/** Longer than a lease, so that a lease that is no longer renewed has expired. */
const LAST_WAIT_MS = 12_000
const CHANGE_EVERY_MS = 5_000

const calls = (name, rate) => (fleet, seconds) => fleet.all('call', name, rate / fleet.processes, seconds)

export const LOADS = {
  idle: (_, seconds) => sleep(1_000 * seconds),
  renewals: calls('renewals', 300),
  puts: calls('puts', 200),
  gets: calls('gets', 500),
  async 'fan-out'(fleet, seconds) {
    for (let i = 0; i < 3 * seconds; i++) await Promise.all([fleet.publisher('publish'), sleep(1_000 / 3)])
  },
}

/** The systems take turns, so that a change in the host's speed affects them alike. Returns the runs of each. */
export async function measureLoads(started, { loads, runs, warmUp, seconds }) {
  const results = started.map(() => Array.from({ length: runs }, () => ({})))
  for (const name of loads) {
    note(`measuring: ${name}`)
    await Promise.all(started.map(({ system, fleet }) => LOADS[name](fleet, system.isCompiled ? 1 : warmUp)))
    for (let run = 0; run < runs; run++) {
      for (const [i, { system, fleet }] of started.entries()) {
        const stats = results[i][run]
        await fleet.all('takeLatencies')
        stats[`${name}, % of a core`] = await cpuPercent(system, () => LOADS[name](fleet, seconds))
        if (name !== 'idle') stats[`${name}, median ms`] = median(await fleet.all('takeLatencies'))
        if (name === loads.at(-1)) stats['memory, MiB'] = usageOf(system.pids()).pssMiB
      }
    }
  }
  return results
}

export async function measureRestarts(system, fleet, { clients, warmUp, seconds, pause }) {
  await LOADS.idle(fleet, warmUp)
  const percent = await cpuPercent(system, () => LOADS.idle(fleet, seconds))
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
