// npm run bench -- peers: Coppice beside Redis and etcd on this host, under the same load generator.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { namesOf, note, numbersOf, optionsOf, runTool, tempDir } from '../base/tool.ts'
import { whole } from '../base/markdown.ts'
import { installClients } from '../harness/libraries.ts'
import { measureFloor } from './floor.ts'
import { reportOf, tableOf } from './report.ts'
import { fillAll, roundsOf, runRounds } from '../base/rounds.ts'
import { startSides, SYSTEMS } from './sides.ts'

const HELP = `Compares Coppice with Redis (appendonly, appendfsync always) and etcd (three members), each started fresh with data on disk. Redis is
there alone and, as three-redis, with two replicas: then each pipeline of its client ends with WAIT 2, so that a put is answered once both have
received it. Each run is one client process on one system; systems take turns.

bare is the limit of Coppice's design in Node: three processes that write each batch durably and keep the values in a hash table. They have no
checksums, sessions, history, order of keys or recovery.

redis-server and etcd are looked for on the PATH; what is not there is left out. They come with
  apt-get install redis-server etcd-server
or, without being root,
  micromamba create -n bench -c conda-forge redis-server etcd   and then   micromamba run -n bench npm run bench -- peers

Usage: npm run bench -- peers [options]

  --systems LIST   of coppice, redis, three-redis, etcd, bare (default: all)
  --mix LIST       workloads (default: put,mixed50,get95)
  --callers LIST   calls in flight, up to 4096 (default: 64,256)
  --replicas LIST  of Coppice, one cluster each (default: 1,3)
  --release DIR    also measures three replicas and the client of this built clone
  --seconds N      of each run (default: 2)
  --runs N         of each system under each load (default: 3)
  --keys N         (default: 100000)
  --value LIST     bytes of a value (default: 128); all sizes are stored, each under keys of its own
  --dir DIR        where the data go, on the disk to be measured (default: the system's temporary directory)
  --out DIR        peers.json is written there (default: bench-results)
  -o json          all runs, and ratios: [{ mix, callers, valueBytes, replicas, against, againstReplicas, ratio, min, max }]

Examples:
  npm run bench -- peers
  npm run bench -- peers --systems coppice,redis --mix put --callers 256 --seconds 5
  npm run bench -- peers --systems coppice,bare --replicas 3 --mix put --callers 256
  npm run bench -- peers --systems coppice,redis,three-redis --callers 64,256,4096
  npm run bench -- peers --systems coppice,redis,three-redis --value 1024,4096,16384 --keys 20000
  npm run bench -- peers --systems coppice,three-redis --replicas 3 --keys 10000000   # 20 GiB of memory
  npm run --silent bench -- peers --runs 5 -o json`

await runTool(async (atEnd) => {
  const given = optionsOf(HELP, {
    systems: SYSTEMS.join(','),
    mix: 'put,mixed50,get95',
    callers: '64,256',
    replicas: '1,3',
    seconds: '2',
    runs: '3',
    keys: '100000',
    value: '128',
    release: '',
    dir: '',
    out: 'bench-results',
    output: 'table',
  })
  const systems = namesOf('systems', given.systems, SYSTEMS)
  const replicas = numbersOf('replicas', given.replicas)
  const options = roundsOf(given)
  const dir = tempDir(atEnd, given.dir === '' ? undefined : given.dir)
  if (systems.some((system) => system !== 'coppice' && system !== 'bare')) installClients()
  note('starting …')
  const sides = await startSides(atEnd, dir, systems, replicas, given.release)
  // One server may appear with several client settings.
  for (const side of new Map(sides.map((each) => [each.watched[0]?.pid, each])).values()) {
    note(`${side.name} ×${side.replicas}: writing ${whole(options.keys)} keys …`)
    await fillAll(side, options)
  }
  const runs = await runRounds(sides, options)
  const three = sides.find(({ name, replicas: count }) => name === 'Coppice' && count === 3)
  const report = reportOf(
    options,
    runs,
    three === undefined
      ? undefined
      : await measureFloor(atEnd, dir, three, { keys: options.keys, valueBytes: options.values[0]! }),
  )
  mkdirSync(given.out, { recursive: true })
  writeFileSync(join(given.out, 'peers.json'), `${JSON.stringify(report, undefined, 2)}\n`)
  process.stdout.write(`${given.output === 'json' ? JSON.stringify(report) : tableOf(report)}\n`)
  note(`written: ${join(given.out, 'peers.json')}`)
})
