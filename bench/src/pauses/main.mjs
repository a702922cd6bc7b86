// Measures how long writes pause during planned changes and after a crash: the longest gap between two acknowledged
// writes of 64 callers, on three config servers and three replicas.
//
//   npm run bench -- pauses [--rounds 20]
import { parseArgs } from 'node:util'
import { Cluster } from '../../../test/kit/cluster.ts'
import { pause, until } from '../../../test/kit/index.mjs'
import { median } from '../base/stats.ts'

const CALLERS = 64
/** The time of undisturbed load before and after each event, ms. */
const STEADY_MS = 300

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '20' } } })
const rounds = Number(values.rounds)
if (!Number.isInteger(rounds) || rounds < 1)
  throw new Error(`--rounds must be a positive integer, not "${values.rounds}"`)

const cluster = await Cluster.start({ replicas: 3 })
const stopped = async (server, how) => (await server[how](), server)
/** Each event resolves with the server that it has stopped, if any. */
const EVENTS = {
  handover: async (round) => {
    const { ok, message } = await cluster.admin.handover((await cluster.members()).at(-1).id, `handover-${round}`)
    if (!ok) throw new Error(message)
  },
  'SIGTERM of the primary': async () => stopped(await cluster.primary(), 'stop'),
  'SIGTERM of a backup': async () => stopped((await cluster.members())[1], 'stop'),
  'SIGTERM of the config leader': async () => stopped(await cluster.leader(), 'stop'),
  'kill -9 of the primary': async () => stopped(await cluster.primary(), 'kill'),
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

async function measure() {
  for (const [name, cause] of Object.entries(EVENTS)) {
    const gaps = []
    for (let round = 0; round < rounds; round++) {
      await cluster.whole()
      await pause(STEADY_MS)
      longestGap = 0
      const server = await cause(round)
      const steadyAt = performance.now() + STEADY_MS
      await until('write after the event', () => lastWriteAt > steadyAt)
      gaps.push(longestGap)
      await server?.start()
    }
    console.log(`${name.padEnd(30)} median ${median(gaps).toFixed(0)} ms, worst ${Math.max(...gaps).toFixed(0)} ms`)
  }
  isRunning = false
}

try {
  const db = await cluster.connect()
  await Promise.all([measure(), ...Array.from({ length: CALLERS }, (_, i) => write(db, `key-${i}`))])
} finally {
  await cluster.stop()
}
