// The servers' cost under light loads: in their first minute, and when V8 has optimized their code.
import { setTimeout as sleep } from 'node:timers/promises'
import { inOrderOf, median } from '../base/stats.ts'
import { note } from '../base/tool.ts'
import { usageOf } from '../base/usage.ts'
import { segmentsBySocket } from './sockets.mjs'

const COLD_SECONDS = 60
/** A load runs this long before each measurement, so that leases and heartbeats have adapted to it. */
const LEAD_IN_SECONDS = 3
/** Idle native clients are pinged every 10 s and gRPC clients every 15 s, all at about the same time. */
const IDLE_SECONDS = 30
const CALLS_PER_SECOND = { renewals: 300, puts: 200, gets: 500 }
const CHANGES_PER_SECOND = 3

/** Idle comes last, so that the collections that follow the warm-up do not count as its cost. */
export const LOAD_NAMES = [...Object.keys(CALLS_PER_SECOND), 'fan-out', 'idle']

/**
 * The systems take turns, so that a change in the host's speed affects them alike. Returns the runs of each, as stats by
 * the names of their rows.
 */
export async function measureLoads(started, { loads, runs, warmUp, seconds }) {
  const results = (await warm(started, warmUp)).map((stats) => Array.from({ length: runs }, () => ({ ...stats })))
  for (const name of loads.filter((each) => each !== 'idle')) {
    note(`measuring: ${name}`)
    for (let run = 0; run < runs; run++) {
      for (const [i, each] of inOrderOf(run, [...started.entries()])) {
        await runLoads(each.fleet, [name], LEAD_IN_SECONDS)
        Object.assign(results[i][run], await measure(each, name, [name], seconds))
      }
    }
  }
  const idle = loads.includes('idle') ? await measureIdle(started) : []
  return started.map(({ system }, i) => {
    const pids = system.pids()
    const last = { 'memory at the end, MiB': usageOf(pids).pssMiB, connections: segmentsBySocket(pids).size }
    return results[i].map((stats) => ({ ...stats, ...idle[i], ...last }))
  })
}

/** Idle systems do not disturb each other, so they share one long measurement. */
async function measureIdle(started) {
  note('measuring: idle')
  await sleep(1_000 * LEAD_IN_SECONDS)
  return Promise.all(started.map((each) => measure(each, 'idle', ['idle'], IDLE_SECONDS)))
}

/** Runs all loads together, on one system after another. Two cores cannot carry them on all systems at once. */
async function warm(started, seconds) {
  const coldSeconds = Math.min(COLD_SECONDS, seconds)
  const results = []
  note(`warming up for ${started.length * seconds} s`)
  for (const each of started) {
    const cold = coldSeconds > 0 ? await measure(each, `first ${coldSeconds} s`, LOAD_NAMES, coldSeconds) : {}
    await runLoads(each.fleet, LOAD_NAMES, seconds - coldSeconds)
    results.push({ ...cold, 'memory after the warm-up, MiB': usageOf(each.system.pids()).pssMiB })
  }
  return results
}

async function measure({ system, fleet }, title, loads, seconds) {
  const pids = system.pids()
  await fleet.all('takeLatencies')
  const sentBefore = segmentsBySocket(pids)
  const [began, before] = [performance.now(), usageOf(pids)]
  await runLoads(fleet, loads, seconds)
  const [elapsedMs, after] = [performance.now() - began, usageOf(pids)]
  const sent = [...segmentsBySocket(pids)].reduce((sum, [id, count]) => sum + count - (sentBefore.get(id) ?? 0), 0)
  const latencies = await fleet.all('takeLatencies')
  const perSecond = (count) => Math.round((1_000 * count) / elapsedMs)
  return {
    [`${title}, % of a core`]: (100 * (after.cpuMs - before.cpuMs)) / elapsedMs,
    [`${title}, wake-ups/s`]: perSecond(after.wakeUps - before.wakeUps),
    [`${title}, messages/s`]: perSecond(sent),
    ...(loads.length === 1 && title !== 'idle' && { [`${title}, median ms`]: median(latencies) }),
  }
}

function runLoads(fleet, names, seconds) {
  const rates = Object.entries(CALLS_PER_SECOND)
    .filter(([name]) => names.includes(name))
    .map(([name, rate]) => [name, rate / fleet.processes])
  return Promise.all([
    sleep(1_000 * seconds),
    fleet.all('calls', rates, seconds),
    names.includes('fan-out') && publish(fleet, seconds),
  ])
}

async function publish(fleet, seconds) {
  for (let i = 0; i < CHANGES_PER_SECOND * seconds; i++)
    await Promise.all([fleet.publisher('publish'), sleep(1_000 / CHANGES_PER_SECOND)])
}
