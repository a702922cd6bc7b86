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
import { Network } from '../../../test/kit/network.mjs'
import { note, numberOf, numbersOf, optionsOf, runTool, tempDir, UsageError } from '../base/tool.ts'
import { commandsOf, measureRow, printResults } from '../base/results.mjs'
import { startClient } from './client.mjs'
import { LOADS, LONE_PUT } from './loads.mjs'
import { CLIENT, startSystems } from './systems.mjs'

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
  const network = Network.create(CLIENT, JUMBO_MTU)
  if (network === undefined) throw new UsageError('zones needs Linux, root and ip, to create network namespaces')
  atEnd(() => network.remove())
  const systems = await startSystems(atEnd, network, tempDir(atEnd), commandsOf(options.release))
  const runLoad = await startClient(atEnd, network, ms)
  const results = {}
  const measure = (setting, load) =>
    measureRow(results, `${setting}: ${load}`, systems, runs, (system) => runLoad(system, load))
  const place = async (nearMs, farMs, members) => {
    await network.setRoundTrip(1, 2, nearMs)
    for (const host of [1, 2]) await network.setRoundTrip(host, 3, farMs)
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
