// A fleet's leases and watches through restarts. Returns its stats by the names of their rows.
import { setTimeout as sleep } from 'node:timers/promises'
import { note } from '../base/tool.ts'
import { usageOf } from '../base/usage.ts'
import { PATIENCE_MS } from '../harness/kit.ts'
import { connect } from '../harness/sdk.ts'

const KILLED = 100
/** The TTL and the longest postponement, plus an allowance for the failovers and for polling. */
export const FREED_WITHIN_S = 10 + 60 + 5
const CATCH_UP_MS = 60_000

export async function measureRestarts({ system, fleet }, { clients, warmUp, seconds, pause, changeMs }, atEnd) {
  await sleep(1_000 * warmUp)
  const percent = await cpuPercent(system, () => sleep(1_000 * seconds))
  const { pssMiB } = usageOf(system.pids())
  note(`${clients} clients take ${percent.toFixed(1)} % of a core and ${pssMiB.toFixed(0)} MiB`)
  const faultsEnded = new AbortController()
  const publishing = (async () => {
    while (!faultsEnded.signal.aborted) await Promise.all([fleet.publisher('publish'), sleep(changeMs)])
  })()
  let explained = await system.epochs()
  await fleet.addKilled(KILLED)
  const freeing = secondsUntilFreed(keyCounter(atEnd, system, fleet))
  for (const member of [0, 1, 2, 'primary']) {
    note(member === 'primary' ? 'killing the primary' : `restarting member ${member + 1}`)
    explained += await (member === 'primary'
      ? system.restart(await system.leader(), 'SIGKILL')
      : system.restart(member, 'SIGTERM'))
    await sleep(1_000 * pause)
    note(`${await fleet.publisher('countKeys', 'member')} leases are left`)
  }
  faultsEnded.abort()
  await publishing
  const changes = await fleet.publisher('publish')
  const givenUp = (await fleet.all('lostLeases')).length
  const deadline = performance.now() + CATCH_UP_MS
  while ((await fleet.all('wrongWatches', changes)).length > 0 && performance.now() < deadline) await sleep(500)
  const freedAfter = await freeing
  return {
    'CPU per client, µs/s': (10_000 * percent) / clients,
    'memory per client, KiB': (1_024 * pssMiB) / clients,
    'lost leases': Math.max(givenUp, clients - (await fleet.publisher('countKeys', 'member'))),
    'killed holders freed after, s': freedAfter,
    'wrong watches': (await fleet.all('wrongWatches', changes)).length,
    'further failovers': Math.max(0, (await system.epochs()) - explained),
    'longest stall of clients, ms': Math.max(...(await fleet.all('longestStallMs'))),
    'latest event, ms': (await fleet.all('takeLatencies')).reduce((a, b) => Math.max(a, b), 0),
  }
}

/** Coppice's counter stays connected to all members. One with a single connection would queue with the fleet after a fault. */
function keyCounter(atEnd, { url, token }, fleet) {
  if (url === undefined) return (role) => fleet.publisher('countKeys', role)
  const connecting = connect(url(), { token, timeout: PATIENCE_MS })
  atEnd(async () => (await connecting).close())
  return async (role) => (await connecting).kv.count({ prefix: `${role}/` })
}

/** Gives up at twice the bound. */
export async function secondsUntilFreed(countKeys, everyMs = 500) {
  const began = performance.now()
  const seconds = () => (performance.now() - began) / 1_000
  while ((await countKeys('killed')) > 0 && seconds() < 2 * FREED_WITHIN_S) await sleep(everyMs)
  return seconds()
}

async function cpuPercent(system, run) {
  const [began, before] = [performance.now(), usageOf(system.pids()).cpuMs]
  await run()
  const elapsedMs = performance.now() - began
  return (100 * (usageOf(system.pids()).cpuMs - before)) / elapsedMs
}
