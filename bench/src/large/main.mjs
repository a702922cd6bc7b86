// npm run bench -- large: a store of gigabytes over gRPC, beside three members of etcd. It loads the values, overwrites
// half of them, kills all servers, wipes one member, and takes a backup. Linux only. With the defaults, a run takes
// about 15 minutes and 30 GiB of disk. The page cache is not controlled.
//
//   --systems etcd,coppice   also: release, the servers and the command of --release DIR
//   --mib 2048               the size of all values
//   --bytes 8000             the size of one value, of which half is random and half is text
//   --runs 1
//   --part comparison        or capacity: a failover, a replacement and a restore of Coppice alone, such as with --mib 10240
import { markdownTable, short } from '../../dist/base/markdown.js'
import { median, pairRatios } from '../../dist/base/stats.js'
import { namesOf, note, numberOf, optionsOf, runTool, tempDir, UsageError } from '../../dist/base/tool.js'
import { measureCapacity } from './capacity.mjs'
import { measure } from './measure.mjs'
import { SYSTEMS } from './systems.mjs'

await runTool(async (atEnd) => {
  const defaults = { systems: 'etcd,coppice', release: '', mib: '2048', bytes: '8000', runs: '1', part: 'comparison' }
  const options = optionsOf('See npm run bench -- large --help.', defaults)
  const isCapacity = namesOf('part', options.part, ['comparison', 'capacity']).includes('capacity')
  const names = isCapacity ? ['coppice'] : namesOf('systems', options.systems, Object.keys(SYSTEMS))
  if (names.includes('release') && options.release === '')
    throw new UsageError('the system release needs --release DIR')
  const [mib, bytes, runs] = ['mib', 'bytes', 'runs'].map((name) => numberOf(name, options[name]))
  const settings = { keys: Math.ceil((mib * 2 ** 20) / bytes), bytes, dir: tempDir(atEnd) }
  /** For each row and each system, the figures of all runs. */
  const results = {}
  let system
  atEnd(() => system?.close())
  for (let run = 0; run < runs; run++) {
    for (const name of names) {
      system = await SYSTEMS[name](options.release)
      for await (const [row, figure] of (isCapacity ? measureCapacity : measure)(system, settings)) {
        note(`${name}: ${row}: ${short(figure)}`)
        ;((results[row] ??= {})[name] ??= []).push(figure)
      }
      await system.close()
      system = undefined
    }
  }
  const others = names.includes('coppice') ? names.filter((name) => name !== 'coppice') : []
  const rows = Object.entries(results).map(([row, figures]) => [
    row,
    ...names.map((name) => short(median(figures[name]))),
    ...others.map((name) => short(pairRatios(figures.coppice, figures[name]).median)),
  ])
  console.log(
    markdownTable([`${mib} MiB in values of ${bytes} bytes`, ...names, ...others.map((name) => `÷ ${name}`)], rows),
  )
})
