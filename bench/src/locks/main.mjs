// Shows which writes a lock lets through when its holder stalls for longer than the lock's ttl. The same job runs on
// Redlock (three Redis servers), on the locks of etcd3 (three members) and on Coppice (three config servers, three
// replicas). One holder reads a counter, is stopped with SIGSTOP for three times the ttl, continues, and writes the
// counter plus one. Meanwhile another worker takes the lock and increments the counter. A system whose server is not
// installed is skipped.
//
//   npm run bench -- locks [-- --rounds 5] [--ttl 2]
import { on } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { together } from '../base/calls.mjs'
import { note, optionsOf, runTool, scoped } from '../base/tool.ts'
import { startCoppice } from '../harness/coppice.ts'
import { startEtcd } from '../harness/etcd.ts'
import { isInstalled } from '../harness/kit.ts'
import { installClients } from '../harness/libraries.ts'
import { startClient } from '../harness/processes.ts'
import { startRedis } from '../harness/redis.ts'

/** The number of increments by the other worker while the first one is stopped. */
const OTHERS = 3

/** For each lock, the program that it needs and how to start its servers. */
const LOCKS = {
  redlock: [
    'redis-server',
    (atEnd) => together(3, async () => (await startRedis(atEnd, ['--appendonly', 'yes'])).port),
  ],
  etcd3: ['etcd', async (atEnd) => (await startEtcd(atEnd)).addresses.map((address) => `http://${address}`)],
  coppice: [process.execPath, async (atEnd) => (await startCoppice(atEnd)).url()],
}

async function measure(atEnd, name, servers, rounds, ttlMs) {
  const [stopped, other] = await together(2, async () => {
    const holder = startClient(atEnd, import.meta.resolve('./workload.mjs'))
    await holder.ask('open', name, servers, ttlMs)
    return holder
  })
  let acknowledged = 0
  let stale = 0
  let refused = 0
  for (let round = 1; round <= rounds; round++) {
    const late = stopped.ask('increment')
    await Promise.race([untilComputing(stopped), late])
    stopped.child.kill('SIGSTOP')
    const resumeAt = performance.now() + 3 * ttlMs
    for (let i = 0; i < OTHERS; i++) if ((await other.ask('increment')).ended === 'wrote') acknowledged++
    await sleep(Math.max(0, resumeAt - performance.now()))
    stopped.child.kill('SIGCONT')
    const ended = await late
    if (ended.ended === 'wrote') {
      acknowledged++
      // The other worker wrote in between, so this result was computed from a stale value.
      stale++
    } else refused++
    note(`${name}, round ${round}: the stopped holder ${ended.ended} ${ended.code ?? ended.value ?? ''}`)
  }
  const last = await other.ask('increment')
  const counter = last.value - 1
  const lost = acknowledged - counter
  return [name, rounds * (OTHERS + 1), acknowledged, stale, refused, counter, lost]
}

async function untilComputing({ child }) {
  for await (const [message] of on(child, 'message')) if (message === 'computing') return
}

await runTool(async (atEnd) => {
  const options = optionsOf('See npm run bench -- locks --help.', { rounds: '5', ttl: '2' })
  const [rounds, ttlMs] = [Number(options.rounds), Number(options.ttl) * 1_000]
  installClients()
  const rows = []
  for (const [name, [program, start]] of Object.entries(LOCKS)) {
    if (!isInstalled(program)) note(`${name}: its server is not installed; left out`)
    else
      rows.push(await scoped(atEnd, async (atRowEnd) => measure(atRowEnd, name, await start(atRowEnd), rounds, ttlMs)))
  }
  console.log(
    `\n${rounds} rounds: a holder is stopped for ${(3 * ttlMs) / 1_000} s with a ttl of ${ttlMs / 1_000} s, another counts on\n`,
  )
  const columns = ['system', 'increments', 'acknowledged', 'stale writes let through', 'refused', 'counter', 'lost']
  console.log(`| ${columns.join(' | ')} |\n|${columns.map(() => ' --- ').join('|')}|`)
  for (const row of rows) console.log(`| ${row.join(' | ')} |`)
})
