// npm run bench -- large: a store of gigabytes over gRPC, beside three members of etcd. It loads the values, overwrites
// half of them, kills all servers, takes a backup, and wipes one member. Linux only. With the defaults, a run takes
// about 15 minutes and 30 GiB of disk. The page cache is not controlled.
//
//   --systems etcd,coppice   also: release, the servers and the command of --release DIR
//   --mib 2048               the size of all values
//   --bytes 8000             the size of one value, which is JSON
//   --runs 1  -o json
//   --part comparison        or capacity: a failover, a replacement and a restore of Coppice alone, such as with --mib 10240
import { short } from '../base/markdown.ts'
import { namesOf, note, numberOf, optionsOf, runTool, scoped, tempDir, UsageError } from '../base/tool.ts'
import { addFigure, printResults } from '../base/results.mjs'
import { commandOf, rootsOf } from '../harness/builds.ts'
import { startCoppice } from '../harness/coppice.ts'
import { startEtcd } from '../harness/etcd.ts'
import { measureCapacity } from './capacity.mjs'
import { measure } from './measure.mjs'

/**
 * The default of etcd 3.5 would keep 100,000 entries in memory. This is the value that kubeadm sets. With the strict
 * check, etcd would refuse to add a member until 5 s after the restart, which is no cost of the copy.
 */
const ETCD_FLAGS = { 'snapshot-count': 10_000, 'strict-reconfig-check': false }

await runTool(async (atEnd) => {
  const defaults = { systems: 'etcd,coppice', release: '', mib: '2048', bytes: '8000', runs: '1', part: 'comparison' }
  const options = optionsOf('See npm run bench -- large --help.', defaults)
  const isCapacity = namesOf('part', options.part, ['comparison', 'capacity']).includes('capacity')
  const names = isCapacity ? ['coppice'] : namesOf('systems', options.systems, ['etcd', 'coppice', 'release'])
  if (names.includes('release') && options.release === '')
    throw new UsageError('the system release needs --release DIR')
  const [mib, bytes, runs] = ['mib', 'bytes', 'runs'].map((name) => numberOf(name, options[name]))
  const settings = { keys: Math.ceil((mib * 2 ** 20) / bytes), bytes, dir: tempDir(atEnd) }
  const results = {}
  for (let run = 0; run < runs; run++) {
    for (const name of names) {
      await scoped(atEnd, async (atRunEnd) => {
        const system = await start(atRunEnd, name, options.release)
        for await (const [row, figure] of (isCapacity ? measureCapacity : measure)(system, settings)) {
          note(`${name}: ${row}: ${short(figure)}`)
          addFigure(results, row, name, figure)
        }
      })
    }
  }
  printResults(`${mib} MiB in values of ${bytes} bytes`, results, options.output)
})

async function start(atEnd, name, release) {
  if (name === 'etcd') return startEtcd(atEnd, { flags: ETCD_FLAGS })
  const command = commandOf(rootsOf(release)[name])
  // A clean stop saves the code cache, which only a build that has run before would otherwise have for its restart.
  await scoped(atEnd, (atOnce) => startCoppice(atOnce, { command }))
  return startCoppice(atEnd, { command, restartAfter: '1ms' })
}
