// npm run bench -- standby: two near hosts and a far one, which is a standby of Coppice and a voter of etcd. Both systems
// use TLS, and each client is next to its endpoint. It needs Linux, root, ip, tc, cc and openssl.
//
//   --near 2  --far 60   the round trips, in ms
//   --mbit 100           the bandwidth between the far host and each near one
//   --mib 1024           the amount of data
//   --runs 5  --ms 1000  the number and the length of the runs of each load
//   -o json
import { setTimeout as sleep } from 'node:timers/promises'
import { markdownTable, short } from '../base/markdown.ts'
import { median } from '../base/stats.ts'
import { note, numberOf, optionsOf, runTool, scoped } from '../base/tool.ts'
import { addFigure, measureRow, tableOf } from '../base/results.mjs'
import { figureOf } from '../base/usage.ts'
import { PATIENCE_MS, until } from '../harness/kit.ts'
import { createSite, HOSTS, securedCoppice, securedEtcd } from '../harness/site.mjs'
import { LONE_PUT } from '../zones/loads.mjs'

const [LEADER, FOLLOWER, FAR] = HOSTS
/** The time in which the servers adapt to a change, or notice a failure. */
const SETTLE_MS = 2_000
/** The writer runs at least this long around a death, which comes after the second time. */
const [AROUND_DEATH_MS, BEFORE_DEATH_MS] = [3_500, 500]
/** A member that buffered for the standby would show it after this many MiB of writes. */
const BULK_MIB = 64
const MEMORY_EVERY_MS = 100
/** A host that has failed repeatedly waits for a minute or more before it gets its place back. */
const PROBATION_MS = 300_000
const WITHOUT_STANDBY = 'without a standby'

/** How each kind of outage begins and ends. */
const OUTAGES = {
  killing: [(server) => server.kill(), (server) => server.start()],
  hanging: [(server) => server.signal('SIGSTOP'), (server) => server.signal('SIGCONT')],
  restarting: [(server) => server.stop(), (server) => server.start()],
}

await runTool(async (atEnd) => {
  const defaults = { near: '2', far: '60', mbit: '100', mib: '1024', runs: '5', ms: '1000' }
  const options = optionsOf('See npm run bench -- standby --help.', defaults)
  const setting = Object.fromEntries(Object.keys(defaults).map((name) => [name, numberOf(name, options[name])]))
  const { mib, runs } = setting
  const [results, members] = [{}, {}]
  // A run takes minutes, so one that fails still prints what it has measured.
  atEnd(() => {
    if (!(WITHOUT_STANDBY in members)) return
    if (options.output === 'json') console.log(JSON.stringify({ ...results, members }))
    else console.log(`${tableOf('latency, ms', results)}\n\n${membersTable(members)}`)
  })

  await withSystems(atEnd, setting, async (systems) => {
    const measure = (row, load) => measureRow(results, row, systems, runs, (system) => system.load(load))
    await warmUp(systems)
    await measureMembers(members, systems.coppice, setting)
    await arrange(systems)
    for (const load of ['lag', 'staleGet']) await inAll(systems, (system) => system.load(load))
    await measure(LONE_PUT, LONE_PUT)
    await measure('put to event at the far host, 300/s', 'lag')
    await measure('a stale get at the far host', 'staleGet')
    await failEachHost(systems)
    await arrange(systems)
    await warmUp(systems)
    await measure('a lone put, after each host was killed, hung and restarted', LONE_PUT)
    await measurePauses(results, systems, setting)
  })
  const small = { ...setting, mib: 1 }
  if (mib !== small.mib) await withSystems(atEnd, small, (systems) => measurePauses(results, systems, small))
})

function withSystems(atEnd, setting, work) {
  return scoped(atEnd, async (atWorkEnd) => work(await startSystems(atWorkEnd, setting)))
}

/** Starts clusters that hold `mib` of data, each with its own client. The links become slow only after the data is written. */
async function startSystems(atEnd, { near, far, mbit, mib, ms }) {
  const site = createSite(atEnd)
  const { network } = site
  note(`starting, and writing ${mib} MiB`)
  const systems = { etcd: await securedEtcd(site), coppice: await securedCoppice(site) }
  for (const system of Object.values(systems)) {
    const { addresses, credentials } = system
    const client = site.startClient(import.meta.resolve('../zones/loads.mjs'))
    system.load = (load, amount = ms) => client.ask('run', { addresses, credentials }, load, amount)
  }
  for (const system of Object.values(systems)) await system.load('fill', mib)
  await untilServing(systems, FAR)
  await network.setRoundTrip(LEADER, FOLLOWER, near)
  for (const host of [LEADER, FOLLOWER]) {
    await network.setRoundTrip(host, FAR, far)
    network.setBandwidth(host, FAR, mbit)
  }
  return systems
}

/** Adds the latencies and the peak memory of Coppice's members to `costs`. Each state begins with the same bulk of writes. */
async function measureMembers(costs, coppice, { mib, runs }) {
  const measure = async (state, goesOn = (latencies) => latencies.length < runs) => {
    note(`measuring: the members ${state}`)
    const cost = { latencies: [], peakMib: 0 }
    const sample = () => (cost.peakMib = Math.max(cost.peakMib, ...coppice.servers.slice(0, 2).map(privateMibOf)))
    const timer = setInterval(sample, MEMORY_EVERY_MS).unref()
    await coppice.load('fill', Math.min(mib, BULK_MIB))
    await sleep(SETTLE_MS)
    do cost.latencies.push(await coppice.load(LONE_PUT))
    while (await goesOn(cost.latencies))
    clearInterval(timer)
    costs[state] = cost
  }
  await measure(WITHOUT_STANDBY)
  await coppice.arrange()
  await measure('while the standby copies', async () => !(await coppice.load('isLearner')))
  coppice.servers[FAR - 1].signal('SIGSTOP')
  await measure('while the standby is frozen')
  coppice.servers[FAR - 1].signal('SIGCONT')
  // A watch at the standby ends only when the standby has caught up.
  await coppice.load('lag')
}

/** Ends when Coppice has returned to its near members by itself. */
async function failEachHost(systems) {
  for (const host of HOSTS) {
    for (const [name, [begin, end]] of Object.entries(OUTAGES)) {
      note(`${name} host ${host}`)
      await inAll(systems, ({ servers }) => begin(servers[host - 1]))
      await sleep(SETTLE_MS)
      await untilServing(systems, host === LEADER ? FOLLOWER : LEADER)
      await inAll(systems, ({ servers }) => end(servers[host - 1]))
      await untilServing(systems, host)
    }
  }
  note('waiting for the near members')
  await until('return to the near members', async () => (await systems.coppice.members()) === 'r1,r2', PROBATION_MS)
}

/** The first host dies with the leaders of both systems. */
async function measurePauses(results, systems, { mib, runs }) {
  const row = `the longest pause when the leader dies, with ${mib} MiB`
  note(`measuring: ${row}`)
  for (let run = 0; run < runs; run++) {
    await arrange(systems)
    const writing = inAll(systems, async (system, name) =>
      addFigure(results, row, name, await system.load('longestPause', AROUND_DEATH_MS)),
    )
    await sleep(BEFORE_DEATH_MS)
    await inAll(systems, ({ servers }) => servers[LEADER - 1].kill())
    await writing
    note(`Coppice paused for ${short(results[row].coppice[run])} ms`)
    await inAll(systems, ({ servers }) => servers[LEADER - 1].start())
  }
}

/** Ends when the first host leads, all hosts serve, and the standby has caught up. */
async function arrange(systems) {
  await untilServing(systems, LEADER)
  await inAll(systems, (system) => system.arrange())
  await until('a standby that has caught up', () => systems.coppice.load('isLearner'), PATIENCE_MS)
  for (const host of HOSTS) await untilServing(systems, host)
  await sleep(SETTLE_MS)
}

async function warmUp(systems) {
  for (const system of Object.values(systems))
    for (const load of ['192 busy writers', '12 busy writers', LONE_PUT]) await system.load(load, SETTLE_MS)
}

function untilServing(systems, host) {
  return inAll(systems, (system, name) =>
    until(`put at ${name} ${host}`, () => system.load('probe', host), PATIENCE_MS),
  )
}

function inAll(systems, work) {
  return Promise.all(Object.entries(systems).map(([name, system]) => work(system, name)))
}

function privateMibOf(server) {
  return server.pids().reduce((sum, pid) => sum + figureOf(pid, 'status', 'RssAnon'), 0) / 1024
}

function membersTable(costs) {
  const figuresOf = ({ latencies, peakMib }) => [median(latencies), peakMib]
  const base = figuresOf(costs[WITHOUT_STANDBY])
  const rows = Object.entries(costs).map(([state, cost]) => [
    state,
    ...figuresOf(cost).flatMap((figure, i) => [short(figure), (figure / base[i]).toFixed(2)]),
  ])
  return markdownTable(["Coppice's members", 'a lone put, ms', '÷ without', 'peak memory, MiB', '÷ without'], rows)
}
