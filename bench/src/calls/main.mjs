// Counts the JavaScript calls that one put of a single caller causes at the primary and at a backup, with V8's call
// counters. The counts include Node's own JavaScript, and the timers that fire meanwhile.
//
//   npm run bench -- calls [--puts 2000] [--functions 0] [--checkout CHECKOUT]
//
// --functions N also lists the N functions that are called most often. The servers run from the sources of the
// checkout, so that each function has its file.
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { ROOT, SOURCE_COMMAND } from '../harness/builds.ts'
import { markdownTable, whole } from '../base/markdown.ts'
import { numberOf, optionsOf, runTool, tempDir } from '../base/tool.ts'
import { startServers } from '../harness/coppice.ts'
import { until } from '../harness/kit.ts'

const WARM_UP_PUTS = 500
/** The first matching pattern applies. */
const PARTS = {
  'state machine': /\/vkv\/src\//,
  'replica core': /\/replica\/src\/core\//,
  driver: /\/src\/(process\/time|driver)\//,
  codecs: /\/protocol\/src\//,
  'links and disk': /^file:/,
  Node: /^/,
}

/** The calls of a server since the last time, for one put. */
async function takeCalls(server, dir, puts) {
  const file = join(dir, `${server.pid}.json`)
  server.signal('SIGUSR2')
  await until(`counts of ${server.id}`, () => existsSync(file))
  const scripts = JSON.parse(readFileSync(file, 'utf8'))
  rmSync(file)
  return scripts.flatMap(({ url, functions }) => {
    const part = Object.keys(PARTS).find((name) => PARTS[name].test(url))
    const place = url.split('/').slice(-2).join('/')
    return functions.map(({ functionName, ranges }) => ({
      part,
      name: `${place} ${functionName}`,
      calls: ranges[0].count / puts,
    }))
  })
}

await runTool(async (atEnd) => {
  const options = optionsOf('See npm run bench -- calls --help.', { puts: '2000', functions: '0', checkout: ROOT })
  const puts = numberOf('puts', options.puts)
  const listed = numberOf('functions', options.functions, 0)
  const dir = tempDir(atEnd)
  process.env.COPPICE_CALLS_DIR = dir
  process.env.NODE_OPTIONS = `--import ${import.meta.resolve('./counter.mjs')}`
  const cluster = await startServers(atEnd, { replicas: 3, command: resolve(options.checkout, SOURCE_COMMAND) })
  const db = await cluster.connect()
  const write = async (count) => {
    for (let i = 0; i < count; i++) await db.kv.put(`key ${i % 100}`, 'v'.repeat(100))
  }
  await write(WARM_UP_PUTS)
  const servers = (await cluster.members()).slice(0, 2)
  const takeAll = () => Promise.all(servers.map((server) => takeCalls(server, dir, puts)))
  await takeAll()
  await write(puts)
  const [primary, backup] = await takeAll()
  const sum = (functions) => whole(functions.reduce((total, { calls }) => total + calls, 0))
  const rows = Object.entries({ primary, backup }).map(([role, functions]) => [
    role,
    sum(functions),
    ...Object.keys(PARTS).map((name) => sum(functions.filter(({ part }) => part === name))),
  ])
  process.stdout.write(`${markdownTable(['calls for one put', 'all', ...Object.keys(PARTS)], rows)}\n`)
  for (const [role, functions] of listed === 0 ? [] : Object.entries({ primary, backup })) {
    const most = functions.toSorted((a, b) => b.calls - a.calls).slice(0, listed)
    process.stdout.write(
      `\n${role}\n${most.map(({ name, calls }) => `${calls.toFixed(1).padStart(7)}  ${name}\n`).join('')}`,
    )
  }
})
