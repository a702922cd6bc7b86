// Measures how long writes pause during planned changes and after a crash: the longest gap between two acknowledged
// writes of 64 callers, on three config servers and three replicas.
//
//   npm run bench -- pauses [--rounds 20]
import { setTimeout as sleep } from 'node:timers/promises'
import { median } from '../base/stats.ts'
import { numberOf, optionsOf, runTool } from '../base/tool.ts'
import { startServers } from '../harness/coppice.ts'
import { until } from '../harness/kit.ts'

const CALLERS = 64
/** The time of undisturbed load before and after each event, ms. */
const STEADY_MS = 300

const stopped = async (server, how) => (await server[how](), server)
/** Each event resolves with the server that it has stopped, if any. */
const EVENTS = {
  handover: async (cluster, round) => {
    const { ok, message } = await cluster.admin.handover((await cluster.members()).at(-1).id, `handover-${round}`)
    if (!ok) throw new Error(message)
  },
  'SIGTERM of the primary': async (cluster) => stopped(await cluster.primary(), 'stop'),
  'SIGTERM of a backup': async (cluster) => stopped((await cluster.members())[1], 'stop'),
  'SIGTERM of the config leader': async (cluster) => stopped(await cluster.leader(), 'stop'),
  'kill -9 of the primary': async (cluster) => stopped(await cluster.primary(), 'kill'),
}

let isRunning = true
let lastWriteAt = 0
let longestGap = 0

async function write(db, key) {
  while (isRunning) {
    await db.kv.put(key, 'value')
    const now = performance.now()
    longestGap = Math.max(longestGap, now - lastWriteAt)
    lastWriteAt = now
  }
}

async function measure(cluster, rounds) {
  for (const [name, cause] of Object.entries(EVENTS)) {
    const gaps = []
    for (let round = 0; round < rounds; round++) {
      await cluster.whole()
      await sleep(STEADY_MS)
      longestGap = 0
      const server = await cause(cluster, round)
      const steadyAt = performance.now() + STEADY_MS
      await until('write after the event', () => lastWriteAt > steadyAt)
      gaps.push(longestGap)
      await server?.start()
    }
    console.log(`${name.padEnd(30)} median ${median(gaps).toFixed(0)} ms, worst ${Math.max(...gaps).toFixed(0)} ms`)
  }
  isRunning = false
}

await runTool(async (atEnd) => {
  const rounds = numberOf('rounds', optionsOf('See npm run bench -- pauses --help.', { rounds: '20' }).rounds)
  const cluster = await startServers(atEnd, { replicas: 3 })
  const db = await cluster.connect()
  await Promise.all([measure(cluster, rounds), ...Array.from({ length: CALLERS }, (_, i) => write(db, `key-${i}`))])
})
