// npm run bench -- standby: two near hosts and a far one, which is a standby of Coppice and a voter of etcd. Each
// client is next to its endpoint. It needs Linux, root, ip and cc.
//
//   --near 2  --far 60   the round trips, in ms
//   --mib 1024           the amount of data
//   --runs 3  --ms 2000  the number and the length of the runs of each load
//   -o json
import { setTimeout as sleep } from 'node:timers/promises'
import { Network } from '../../../test/kit/network.mjs'
import { note, numberOf, optionsOf, runTool, tempDir, UsageError } from '../../dist/base/tool.js'
import { commandsOf, measureRow, printResults } from '../base/results.mjs'
import { startClient } from '../zones/client.mjs'
import { LONE_PUT } from '../zones/loads.mjs'
import { CLIENT, startSystems } from '../zones/systems.mjs'

const [LEADER, FAR] = [1, 3]
/** The time in which the servers adapt to a change. */
const SETTLE_MS = 2_000
/** The writer runs this long around a failure. */
const FAILURE_MS = 8_000

await runTool(async (atEnd) => {
  const defaults = { near: '2', far: '60', mib: '1024', runs: '3', ms: '2000' }
  const options = optionsOf('See npm run bench -- standby --help.', defaults)
  const [near, far, mib, runs, ms] = Object.keys(defaults).map((name) => numberOf(name, options[name]))
  const network = Network.create(CLIENT)
  if (network === undefined) throw new UsageError('standby needs Linux, root and ip, to create network namespaces')
  atEnd(() => network.remove())
  const systems = await startSystems(atEnd, network, tempDir(atEnd), commandsOf(''))
  const runLoad = await startClient(atEnd, network, ms)
  const results = {}
  const measure = (row, run) => measureRow(results, row, systems, runs, run)

  note(`writing ${mib} MiB`)
  for (const system of Object.values(systems)) await runLoad(system, 'fill', mib)
  await network.setRoundTrip(1, 2, near)
  for (const host of [1, 2]) await network.setRoundTrip(host, FAR, far)
  for (const system of Object.values(systems)) await arrange(system)
  note('warming up')
  for (const system of Object.values(systems))
    for (const load of [LONE_PUT, 'lag', 'staleGet']) await runLoad(system, load)
  await measure(LONE_PUT, (system) => runLoad(system, LONE_PUT))
  await measure('put to event at the far host, 300/s', (system) => runLoad(system, 'lag'))
  await measure('a stale get at the far host', (system) => runLoad(system, 'staleGet'))
  await measure('a lone put while the far host is frozen', async (system) => {
    for (const server of serversOn(system, FAR)) server.signal('SIGSTOP')
    const latency = await runLoad(system, LONE_PUT)
    for (const server of serversOn(system, FAR)) server.signal('SIGCONT')
    await arrange(system)
    return latency
  })
  await measure('the longest pause when the leader dies', async (system) => {
    const writing = runLoad(system, 'longestPause', FAILURE_MS)
    await sleep(SETTLE_MS)
    for (const server of serversOn(system, LEADER)) server.signal('SIGKILL')
    const pause = await writing
    for (const server of serversOn(system, LEADER)) server.start()
    await arrange(system)
    return pause
  })
  printResults('latency, ms', results, options.output)
})

function serversOn({ servers }, host) {
  return servers.filter((server) => server.host === host)
}

async function arrange(system) {
  await system.arrange('r1,r2', '--standby', 'r3')
  await sleep(SETTLE_MS)
}
