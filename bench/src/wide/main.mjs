// npm run bench -- wide: every interface that users call, beside what a Node user would pick instead. It covers the SDK,
// the adapters, machines, mergeable values and the command. A figure is the CPU time of the client and all its servers for
// one operation. Coppice and etcd have three members, and Redis is one server with "appendfsync always".
// The benchmark needs Linux, and redis-server, etcd and etcdctl on the PATH.
//
//   --rows PATTERN   a regular expression that selects rows by name; "none" lists the names
//   --ms 1000        the length of a run. Shorter runs leave the servers' code cold.
//   --runs 5         the runs of each side, after a warm-up. The sides alternate, and each figure is the median.
//   --keys 100000    the size of the large stores and states, a multiple of 1000
//   --release DIR    also measures the package and the servers of this clone, after its "npm ci"
//   -o json
import { cpSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT, rootsOf } from '../harness/builds.ts'
import { note, numberOf, optionsOf, runTool, tempDir, UsageError } from '../base/tool.ts'
import { startInstalled } from '../harness/coppice.ts'
import { startEtcd } from '../harness/etcd.ts'
import { isInstalled } from '../harness/kit.ts'
import { installClients } from '../harness/libraries.ts'
import { startClient } from '../harness/processes.ts'
import { DURABLE, startRedis } from '../harness/redis.ts'
import { measureSides } from './measure.mjs'
import { tableOf } from './report.mjs'
import { GROUPS } from './rows/index.mjs'

/** The libraries that the rows compare or adapt. */
const LIBRARIES = join(ROOT, 'bench/libraries')

await runTool(async (atEnd) => {
  const defaults = { rows: '', ms: '1000', runs: '5', keys: '100000', release: '' }
  const options = optionsOf('See npm run bench -- wide --help.', defaults)
  const [ms, runs, keys] = ['ms', 'runs', 'keys'].map((name) => numberOf(name, options[name]))
  if (keys % 1_000 !== 0) throw new UsageError(`--keys: ${keys} is not a multiple of 1000`)
  const all = Object.entries(GROUPS).flatMap(([group, rows]) =>
    rows.map((row, place) => ({ ...row, group, place, name: `${group}: ${row.name}` })),
  )
  if (options.rows === 'none') return console.log(all.map(({ name }) => name).join('\n'))
  const selected = all.filter(({ name }) => new RegExp(options.rows, 'i').test(name))
  if (selected.length === 0) throw new UsageError(`--rows: no row matches ${options.rows}; --rows none lists them`)
  const needsEtcd = selected.some(({ peer }) => peer.servers === 'etcd')
  const missing = ['redis-server', ...(needsEtcd ? ['etcd', 'etcdctl'] : [])].filter((name) => !isInstalled(name))
  if (missing.length > 0) throw new UsageError(`${missing.join(' and ')} must be on the PATH`)

  const dir = tempDir(atEnd)
  installClients(LIBRARIES)
  symlinkSync(join(LIBRARIES, 'node_modules'), join(dir, 'node_modules'))
  const redis = await startRedis(atEnd, DURABLE, dir)
  const etcd = needsEtcd
    ? await startEtcd(atEnd, { parent: dir, detached: false, flags: { 'max-txn-ops': 1_000 } })
    : undefined
  const peers = { keys, redisPort: redis.port, etcdUrl: etcd && `http://${etcd.addresses[0]}` }
  const builds = {}
  // The peers have their own client and cluster. Their garbage and their call sites would slow down the build that shared them.
  for (const [name, root] of Object.entries({ ...rootsOf(options.release), peer: ROOT })) {
    const app = join(dir, name)
    cpSync(new URL('shop.mjs', import.meta.url), join(app, 'machines/shop.mjs'))
    writeFileSync(join(app, 'load.mjs'), 'export const load = (name) => import(name)\n')
    builds[name] = await startInstalled(atEnd, root, app, { replicaFlags: ['--machines', join(app, 'machines')] })
  }

  const results = {}
  for (const group of new Set(selected.map((row) => row.group))) {
    // Each group has new client processes, so that no library slows down another.
    const clients = {}
    for (const [name, build] of Object.entries(builds)) {
      clients[name] = startClient(atEnd, import.meta.resolve('./workload.mjs'))
      await clients[name].ask('configure', { ...build, ...peers })
    }
    for (const row of selected.filter((each) => each.group === group)) {
      note(`measuring: ${row.name}`)
      const sideOf = (build, kind, servers) => ({
        client: clients[build],
        kind,
        pids: { coppice: builds[build].pids, redis: [redis.pid], etcd: etcd?.pids() }[servers] ?? [],
      })
      const ours = row.isLocal ? undefined : 'coppice'
      const sides = { coppice: sideOf('coppice', 'ours', ours), peer: sideOf('peer', 'peer', row.peer.servers) }
      if ('release' in builds && !row.isNew) sides.release = sideOf('release', 'ours', ours)
      try {
        results[row.name] = { peerName: row.peer.name, ...(await measureSides(row, sides, { ms, runs })) }
      } catch (error) {
        note(`${row.name} has failed: ${error.message}`)
        process.exitCode = 1
      }
      await Promise.all(Object.values(clients).map((client) => client.ask('endRow')))
    }
    await Promise.all(Object.values(clients).map((client) => client.kill()))
  }
  console.log(options.output === 'json' ? JSON.stringify(results) : tableOf(results))
})
