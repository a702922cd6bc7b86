// npm run bench -- fleet: many quiet clients that each hold a lease and watch a prefix, beside etcd. Linux only.
//
//   --systems etcd,grpc,native   etcd, and Coppice through each of its APIs
//   --part loads                 the servers' CPU time and the latency under each of five light loads
//   --part restarts              leases of 10 s through a rolling restart and a killed primary. Exits with 1 if Coppice
//                                loses a lease or an event, or begins an epoch that no fault explains.
//   --pause 5                    the seconds from a member's return to the next fault
//   --part history               300 resumed watches, 24 lists of an old revision, and a watched delete. Only over gRPC.
//   --tls on                     TLS for clients. Coppice then also checks a token and encrypts between its servers.
//   --clients 1000  --runs 1  --warm-up 8  --seconds 6  --loads idle,renewals,puts,gets,fan-out
import { markdownTable, short } from '../../dist/base/markdown.js'
import { median } from '../../dist/base/stats.js'
import { namesOf, note, numberOf, optionsOf, runTool } from '../../dist/base/tool.js'
import { startFleet } from './fleet.mjs'
import { measureHistory } from './history.mjs'
import { LOADS, measureLoads, measureRestarts } from './parts.mjs'
import { SYSTEMS } from './systems.mjs'

const PARTS = {
  loads: sideBySide(measureLoads),
  restarts: oneByOne(measureRestarts),
  history: oneByOne(measureHistory),
}

await runTool(async (atEnd) => {
  const options = optionsOf('See npm run bench -- fleet --help.', {
    systems: Object.keys(SYSTEMS).join(),
    part: 'loads',
    tls: 'off',
    clients: '1000',
    runs: '1',
    'warm-up': '8',
    seconds: '6',
    pause: '5',
    loads: Object.keys(LOADS).join(),
  })
  const [part] = namesOf('part', options.part, Object.keys(PARTS))
  const names = namesOf('systems', options.systems, Object.keys(SYSTEMS)).filter(
    (name) => part !== 'history' || name !== 'native',
  )
  const tls = namesOf('tls', options.tls, ['on', 'off'])[0] === 'on'
  const settings = {
    clients: numberOf('clients', options.clients),
    runs: numberOf('runs', options.runs),
    warmUp: numberOf('warm-up', options['warm-up'], 0),
    seconds: numberOf('seconds', options.seconds),
    pause: numberOf('pause', options.pause),
    loads: namesOf('loads', options.loads, Object.keys(LOADS)),
  }
  const start = async (name) => {
    const system = await SYSTEMS[name](tls)
    atEnd(system.close)
    const access = { ...system.access, renews: part === 'restarts' }
    return { system, fleet: part === 'history' ? undefined : await startFleet(atEnd, access, settings.clients) }
  }
  const results = await PARTS[part](names, start, settings)
  const rows = Object.keys(results[0][0]).map((row) => [
    row,
    ...results.map((runs) => format(median(runs.map((stats) => stats[row])))),
  ])
  console.log(markdownTable([part === 'history' ? part : `${settings.clients} clients`, ...names], rows))
})

function sideBySide(measure) {
  return async (names, start, settings) => {
    const started = []
    for (const name of names) started.push(await start(name))
    return measure(started, settings)
  }
}

/** Each run gets a new cluster, with the host to itself. */
function oneByOne(measure) {
  return async (names, start, settings) => {
    const results = names.map(() => [])
    for (let run = 0; run < settings.runs; run++) {
      for (const [i, name] of names.entries()) {
        const { system, fleet } = await start(name)
        const stats = await measure(system, fleet, settings)
        note(`${name}: ${JSON.stringify(stats, (_, value) => (typeof value === 'number' ? format(value) : value))}`)
        if (name !== 'etcd' && (stats['lost leases'] || stats['wrong watches'] || stats['further failovers']))
          process.exitCode = 1
        results[i].push(stats)
        fleet?.stop()
        await system.close()
      }
    }
    return results
  }
}

function format(value) {
  return Number.isInteger(value) ? String(value) : short(value)
}
