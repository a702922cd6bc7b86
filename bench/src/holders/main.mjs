// npm run bench -- holders: how soon a dead holder is freed under faults, and how many live holders lose their leases. Linux only.
//
//   --systems etcd,grpc    etcd, and Coppice through etcd's API. Also: native, suspend (native clients with that option), and
//                          old-grpc and old-release (the servers of --release DIR, with gRPC clients or its native ones)
//   --release DIR          the built clone of an earlier release, which adds old-grpc to the default systems
//   --rows ROW,…           default: all of these. In etcd, the sick server is a follower.
//       quiet              no fault
//       host-dies          a backup falls silent, and is restarted 7 s later
//       spare-pauses       a spare pauses for 1.5 s in every 5
//       backup-crashes     a backup crashes every 10 s. The TTL is 15 s, and otherwise 10 s.
//       ROW+clients        those three, with a share of the live gRPC clients at the sick server
//       tls-churn          32 clients open a new TLS connection for each request
//       restarts           a rolling restart and a killed primary, under each fleet of --fleets
//   --clients 30           the live holders in the other rows
//   --fleets 5000,10000
//
// Each cell gets a new cluster. Exits with 1 if today's Coppice loses a live lease of grpc or suspend, or if it keeps a dead
// holder for more than 3 s past its TTL (in restarts, for more than a minute).
import { markdownTable } from '../base/markdown.ts'
import { namesOf, note, numberOf, numbersOf, optionsOf, runTool, scoped } from '../base/tool.ts'
import { startFleet, startSystem, SYSTEMS } from '../fleet/fleet.mjs'
import { FREED_WITHIN_S, measureRestarts, secondsUntilFreed } from '../fleet/parts.mjs'
import { FAULTS } from './faults.mjs'

const ROWS = [...Object.keys(FAULTS), 'restarts']
const MAX_DELAY_S = 3

await runTool(async (atEnd) => {
  const options = optionsOf('See npm run bench -- holders --help.', {
    systems: '',
    release: '',
    rows: ROWS.join(),
    clients: '30',
    fleets: '5000,10000',
  })
  const systems = options.systems || (options.release === '' ? 'etcd,grpc' : 'etcd,grpc,old-grpc')
  const names = namesOf('systems', systems, Object.keys(SYSTEMS))
  const rows = namesOf('rows', options.rows, ROWS).flatMap((title) =>
    title === 'restarts'
      ? numbersOf('fleets', options.fleets).map((clients) => ({ title, clients, ttlSeconds: 10 }))
      : { title, clients: numberOf('clients', options.clients), ttlSeconds: 10, ...FAULTS[title] },
  )
  const lines = []
  for (const row of rows) {
    const line = [row.title, String(row.ttlSeconds), String(row.clients)]
    for (const name of names) {
      const isToday = ['grpc', 'native', 'suspend'].includes(name)
      try {
        const { seconds, lost, boundSeconds } = await measure(atEnd, name, options.release, row)
        note(`${row.title}, ${name}: freed after ${seconds.toFixed(1)} s, ${lost} of ${row.clients} lost`)
        if (isToday && (seconds > boundSeconds || (lost > 0 && name !== 'native'))) process.exitCode = 1
        line.push(seconds.toFixed(1), String(lost))
      } catch (error) {
        if (isToday) throw error
        // A system that is only there for comparison may not recover under a large fleet.
        note(`${row.title}, ${name}: ${error.message}`)
        line.push('failed', 'failed')
      }
    }
    lines.push(line)
  }
  const columns = names.flatMap((name) => [`${name}: dead freed after, s`, 'live lost'])
  console.log(markdownTable(['fault', 'TTL, s', 'live holders', ...columns], lines))
})

function measure(atEnd, name, release, row) {
  return scoped(atEnd, async (atCellEnd) => {
    const system = await startSystem(atCellEnd, name, { tls: row.tls, release, spares: row.spares })
    return (row.title === 'restarts' ? underRestarts : underFault)(atCellEnd, system, row)
  })
}

async function underRestarts(atEnd, system, { clients }) {
  const fleet = await startFleet(atEnd, { ...system.access, renews: true }, clients)
  const settings = { clients, warmUp: 2, seconds: 1, pause: 5, changeMs: 1_000 }
  const stats = await measureRestarts({ system, fleet }, settings, atEnd)
  return { seconds: stats['killed holders freed after, s'], lost: stats['lost leases'], boundSeconds: FREED_WITHIN_S }
}

async function underFault(atEnd, system, { clients, ttlSeconds, hasClients, run }) {
  const member = await system.bystander()
  const sick = {
    address: system.addresses[member],
    signal: (name) => process.kill(system.memberPids()[member], name),
    crash: () => system.crash(member),
  }
  const all = { ...system.access, renews: true, ttlSeconds }
  const healthy = { ...all, addresses: all.addresses?.filter((address) => address !== sick.address) }
  const fleet = await startFleet(atEnd, hasClients ? all : healthy, clients, healthy)
  await fleet.addKilled(1)
  const ended = new AbortController()
  atEnd(() => ended.abort())
  const countKeys = (role) => fleet.publisher('countKeys', role)
  const [seconds] = await Promise.all([
    secondsUntilFreed(countKeys, 100).finally(() => ended.abort()),
    run(sick, ended.signal),
  ])
  return { seconds, lost: (await fleet.all('lostLeases')).length, boundSeconds: ttlSeconds + MAX_DELAY_S }
}
