// npm run bench -- zones: latencies over gRPC with a real round trip between three hosts, beside etcd. The first host
// leads, and each client is next to its endpoint. It needs Linux, root, ip and cc. Values are random.
//
//   --round-trips 2,20   in ms, between any two hosts
//   --far 60             at the end, only the third host is this far away: first as a member, then as a mere voter
//   --release DIR        also measures the servers of this built clone
//   --only TEXT          measures only the loads whose names contain this text
//   --runs 3  --ms 2000  the number and the length of the runs of each load
//   -o json
import { setTimeout as sleep } from 'node:timers/promises'
import { note, numberOf, numbersOf, optionsOf, runTool, UsageError } from '../base/tool.ts'
import { measureRow, printResults } from '../base/results.mjs'
import { commandOf, rootsOf } from '../harness/builds.ts'
import { coppice, createSite, etcd } from '../harness/site.mjs'
import { LOADS, LONE_PUT } from './loads.mjs'

/** The time in which TCP and the servers adapt to another round trip. */
const SETTLE_MS = 2_000
/** Each new load makes V8 discard some of the code that it has optimized for the others. */
const WARM_UP_PASSES = 3
const JUMBO_MTU = 9_000

await runTool(async (atEnd) => {
  const defaults = { 'round-trips': '2,20', far: '60', release: '', only: '', runs: '3', ms: '2000' }
  const options = optionsOf('See npm run bench -- zones --help.', defaults)
  const trips = numbersOf('round-trips', options['round-trips'], 0)
  const [far, runs, ms] = ['far', 'runs', 'ms'].map((name) => numberOf(name, options[name]))
  const loads = Object.keys(LOADS).filter((name) => name.includes(options.only))
  if (loads.length === 0) throw new UsageError(`--only: no load has "${options.only}" in its name`)
  const site = createSite(atEnd, JUMBO_MTU)
  const systems = { etcd: etcd(site) }
  for (const [i, [name, root]] of Object.entries(rootsOf(options.release)).entries())
    systems[name] = coppice(site, commandOf(root), 7_100 + 100 * i)
  for (const system of Object.values(systems)) await system.arrange('r1,r2,r3')
  const client = site.startClient(import.meta.resolve('./loads.mjs'))
  const runLoad = ({ addresses }, load) => client.ask('run', { addresses }, load, ms)
  const results = {}
  const measure = (setting, load) =>
    measureRow(results, `${setting}: ${load}`, systems, runs, (system) => runLoad(system, load))
  const place = async (nearMs, farMs, members) => {
    await site.network.setRoundTrip(1, 2, nearMs)
    for (const host of [1, 2]) await site.network.setRoundTrip(host, 3, farMs)
    for (const system of Object.values(systems)) await system.arrange(members)
    await sleep(SETTLE_MS)
  }

  note('warming up')
  for (let pass = 0; pass < WARM_UP_PASSES; pass++)
    for (const system of Object.values(systems)) for (const load of loads) await runLoad(system, load)
  for (const trip of trips) {
    await place(trip, trip, 'r1,r2,r3')
    for (const load of loads) await measure(`${trip} ms`, load)
  }
  if (loads.includes(LONE_PUT)) {
    await place(trips[0], far, 'r1,r2,r3')
    await measure(`one member at ${far} ms`, LONE_PUT)
    await place(trips[0], far, 'r1,r2')
    await measure(`one voter at ${far} ms`, LONE_PUT)
  }
  printResults('latency, ms', results, options.output)
})
