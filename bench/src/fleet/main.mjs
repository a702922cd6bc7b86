// npm run bench -- fleet: many quiet clients that each hold a lease and watch a prefix, beside etcd. Linux only.
//
//   --systems etcd,grpc,native   etcd, and Coppice through each of its APIs. Also: suspend (native clients with that option),
//                                old-clients and old-release (the clients of --release DIR, on these servers or on its own),
//                                and old-grpc (its servers, with gRPC clients)
//   --part loads                 the servers' CPU time, wake-ups and messages in the first minute of five light loads
//                                together, and under each load after the warm-up. Needs ss. With --runs 3, it takes 14 minutes.
//   --part restarts              leases of 10 s and a watched key through a rolling restart and a killed primary, with 100
//                                killed holders. Exits with 1 if grpc or suspend loses a lease, or if Coppice loses an event,
//                                keeps a killed holder beyond the bound, or begins an epoch that no fault explains.
//   --change-ms 1000             the interval at which that key changes
//   --pause 5                    the seconds from a member's return to the next fault
//   --part history               300 resumed watches, 24 lists of an old revision, and a watched delete. Only over gRPC.
//   --tls on                     TLS for clients. Coppice then also checks a token and encrypts between its servers.
//   --warm-up 150  --seconds 2   the length of the warm-up and of a measurement. For restarts, the defaults are 2 and 1.
//   --clients 1000  --runs 1  --loads renewals,puts,gets,fan-out,idle  -o json
import { markdownTable, short } from '../base/markdown.ts'
import { median, pairRatios } from '../base/stats.ts'
import { namesOf, note, numberOf, optionsOf, runTool, scoped } from '../base/tool.ts'
import { startFleet, startSystem, SYSTEMS } from './fleet.mjs'
import { measureHistory } from './history.mjs'
import { LOAD_NAMES, measureLoads } from './loads.mjs'
import { FREED_WITHIN_S, measureRestarts } from './parts.mjs'

const PARTS = {
  loads: sideBySide(measureLoads),
  restarts: oneByOne(measureRestarts),
  history: oneByOne(measureHistory),
}

const RATIOS = [
  ['grpc', 'etcd'],
  ['native', 'grpc'],
]

await runTool(async (atEnd) => {
  const options = optionsOf('See npm run bench -- fleet --help.', {
    systems: '',
    release: '',
    'change-ms': '1000',
    part: 'loads',
    tls: 'off',
    clients: '1000',
    runs: '1',
    'warm-up': '',
    seconds: '',
    pause: '5',
    loads: LOAD_NAMES.join(),
  })
  const [part] = namesOf('part', options.part, Object.keys(PARTS))
  const names = namesOf(
    'systems',
    options.systems || `etcd,grpc,native${part === 'restarts' ? ',suspend' : ''}`,
    Object.keys(SYSTEMS),
  ).filter((name) => part !== 'history' || ['etcd', 'grpc'].includes(name))
  const tls = namesOf('tls', options.tls, ['on', 'off'])[0] === 'on'
  const settings = {
    clients: numberOf('clients', options.clients),
    runs: numberOf('runs', options.runs),
    warmUp: numberOf('warm-up', options['warm-up'] || (part === 'loads' ? '150' : '2'), 0),
    seconds: numberOf('seconds', options.seconds || (part === 'loads' ? '2' : '1')),
    pause: numberOf('pause', options.pause),
    changeMs: numberOf('change-ms', options['change-ms']),
    loads: namesOf('loads', options.loads, LOAD_NAMES),
  }
  const start = async (atSystemEnd, name) => {
    const system = await startSystem(atSystemEnd, name, { tls, release: options.release })
    const access = { ...system.access, renews: part === 'restarts' }
    return { system, fleet: part === 'history' ? undefined : await startFleet(atSystemEnd, access, settings.clients) }
  }
  const results = await PARTS[part](atEnd, names, start, settings)
  const ratios = part === 'loads' ? RATIOS.filter((pair) => pair.every((name) => names.includes(name))) : []
  const column = (name, row) => results[names.indexOf(name)].map((stats) => stats[row])
  if (options.output === 'json') {
    const figuresOf = (row) => Object.fromEntries(names.map((name) => [name, column(name, row)]))
    const figures = Object.keys(results[0][0]).map((row) => [row, figuresOf(row)])
    return console.log(JSON.stringify(Object.fromEntries(figures)))
  }
  const rows = Object.keys(results[0][0]).map((row) => [
    row,
    ...names.map((name) => format(median(column(name, row)))),
    ...ratios.map(([a, b]) => pairRatios(column(a, row), column(b, row)).median.toFixed(2)),
  ])
  console.log(
    markdownTable(
      [part === 'history' ? part : `${settings.clients} clients`, ...names, ...ratios.map((pair) => pair.join(' ÷ '))],
      rows,
    ),
  )
})

function sideBySide(measure) {
  return async (atEnd, names, start, settings) => {
    const started = []
    for (const name of names) started.push(await start(atEnd, name))
    return measure(started, settings)
  }
}

/** Each run gets a new cluster, with the host to itself. */
function oneByOne(measure) {
  return async (atEnd, names, start, settings) => {
    const results = names.map(() => [])
    for (let run = 0; run < settings.runs; run++) {
      for (const [i, name] of names.entries()) {
        const stats = await scoped(atEnd, async (atRunEnd) => measure(await start(atRunEnd, name), settings, atRunEnd))
        note(`${name}: ${JSON.stringify(stats, (_, value) => (typeof value === 'number' ? format(value) : value))}`)
        if (['grpc', 'native', 'suspend'].includes(name) && hasFailed(name, stats)) process.exitCode = 1
        results[i].push(stats)
      }
    }
    return results
  }
}

/** Native clients without the option give up by their own clocks, which no server can prevent. */
function hasFailed(name, stats) {
  if (stats['wrong watches'] || stats['further failovers']) return true
  return (name !== 'native' && stats['lost leases'] > 0) || stats['killed holders freed after, s'] > FREED_WITHIN_S
}

function format(value) {
  return Number.isInteger(value) ? String(value) : short(value)
}
