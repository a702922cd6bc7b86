// Measures the memory that a million keys take, the duration of a restart with them, and how long the event loop stalls
// while a snapshot is written. Starts a config server and replicas as child processes, loads the keys through a clerk,
// then kills the primary with SIGKILL and restarts it. It then rewrites a fifth of the keys, stops the same replica
// cleanly and restarts it again.
//
//   npm run bench -- memory [--keys N] [--bytes N] [--replicas N] [--dir DIR]
import { together } from '../base/calls.mjs'
import { numberOf, optionsOf, runTool } from '../base/tool.ts'
import { figureOf } from '../base/usage.ts'
import { entryOf } from '../harness/builds.ts'
import { startServers } from '../harness/coppice.ts'
import { PATIENCE_MS, within } from '../harness/kit.ts'
import { connectClerk } from '../harness/sdk.ts'

const { encodePut } = await import(entryOf('vkv/core'))
const MiB = 1024 * 1024
/** Calls in flight while loading. */
const IN_FLIGHT = 4_000
/** The longest time for which keys are rewritten. */
const MAX_MS = 120_000
const mib = (n) => `${Math.round(n / MiB)} MiB`

const seconds = (ms) => `${(ms / 1000).toFixed(2)} s`
const eventsOf = (server, name) => server.events.filter(({ event }) => event === name)

/** Resolves with the next event of this name that the server logs. */
function nextEvent(server, name) {
  const logged = new Promise((resolve) => (server.onEvent = (each) => each.event === name && resolve(each)))
  return within(`event ${name} of ${server.id}`, logged, PATIENCE_MS)
}

function usageOf(server) {
  server.signal('SIGUSR2')
  return nextEvent(server, 'usage')
}

/** Writes the keys in order, and starts over until `enough()` returns true. */
async function load(clerk, keys, bytes, enough) {
  const encoder = new TextEncoder()
  let next = 0
  await together(IN_FLIGHT, async () => {
    while (next < keys || !enough()) {
      const n = next++ % keys
      const value = new Uint8Array(bytes).fill(n)
      await clerk.submit(encodePut(encoder.encode(`key-${String(n).padStart(9, '0')}`), value), { timeoutMs: 120_000 })
      if (process.stderr.isTTY && n % 10_000 === 0) process.stderr.write(`\r${n} of ${keys} keys`)
    }
  })
  if (process.stderr.isTTY) process.stderr.write('\r\x1b[K')
}

/** Starts a replica, and prints the cost of loading its data. */
async function restart(server, after) {
  const begun = performance.now()
  const report = async () => {
    const { loadMs, snapshotBytes, logBytes, nextIndex, snapshot } = await nextEvent(server, 'recovered')
    const elapsedMs = performance.now() - begun
    const { user, system } = await usageOf(server)
    console.log(
      `restart after ${after}: ${seconds(elapsedMs)} from start of the process ` +
        `(${seconds((user + system) / 1000)} of CPU time), of which ${seconds(loadMs)} for ` +
        `${mib(snapshotBytes)} of snapshot and ${mib(logBytes)} of log; ${nextIndex - snapshot} entries were replayed`,
    )
  }
  await Promise.all([report(), server.start()])
}

await runTool(async (atEnd) => {
  const defaults = { keys: '1000000', bytes: '100', replicas: '3', dir: '' }
  const options = optionsOf('See npm run bench -- memory --help.', defaults)
  const [keys, bytes, replicas] = ['keys', 'bytes', 'replicas'].map((name) => numberOf(name, options[name]))
  process.env.NODE_OPTIONS = `--import ${import.meta.resolve('./probe.mjs')}`
  const cluster = await startServers(atEnd, {
    parent: options.dir || undefined,
    configServers: 1,
    replicas,
    wanted: replicas,
  })
  const clerk = await connectClerk(cluster.addresses, { timeout: '60s' })
  atEnd(() => clerk.close())
  const primary = await cluster.primary()
  const begun = performance.now()
  await load(clerk, keys, bytes, () => true)
  const took = (performance.now() - begun) / 1000
  console.log(
    `loaded ${keys} keys of ${bytes} bytes in ${took.toFixed(1)} s (${Math.round(keys / took)} puts/s, ${replicas} replicas)`,
  )

  // Each member writes a snapshot once its log is long enough. Keys are rewritten until all members have done so.
  const until = performance.now() + MAX_MS
  const hasSnapshot = (server) => eventsOf(server, 'snapshotCommitted').length > 0
  await load(clerk, keys, bytes, () => cluster.replicas.every(hasSnapshot) || performance.now() > until)

  const { rss, heapUsed, external, arrayBuffers } = await usageOf(primary)
  // The kernel can drop the pages of mapped files at any time.
  const anonymous = 1024 * figureOf(primary.pid, 'status', 'RssAnon')
  console.log(
    `primary ${primary.id}: resident ${mib(rss)}` +
      (anonymous === 0 ? '' : ` (${mib(anonymous)} of its own, the rest is mapped files)`) +
      `, JavaScript heap ${mib(heapUsed)}, array buffers ${mib(arrayBuffers)}, external ${mib(external)}`,
  )
  for (const server of cluster.processes) {
    for (const { bytes: size, longestStallMs, longestStallCpuMs } of eventsOf(server, 'snapshotCommitted'))
      console.log(
        `${server.id}: snapshot of ${mib(size)} written; longest stall of the event loop meanwhile ${longestStallMs} ms, at most ${longestStallCpuMs} ms of it computing`,
      )
    const stalls = eventsOf(server, 'loopStalled').map(({ sleptMs }) => sleptMs)
    if (stalls.length > 0)
      console.log(
        `${server.id}: event loop late by over 25 ms ${stalls.length} times, at most ${Math.max(...stalls)} ms`,
      )
  }
  await primary.kill()
  await restart(primary, 'a kill')

  await cluster.whole()
  await load(clerk, Math.ceil(keys / 5), bytes, () => true)
  const stopping = performance.now()
  await primary.stop()
  console.log(`clean stop: ${seconds(performance.now() - stopping)}`)
  await restart(primary, 'a clean stop')
})
