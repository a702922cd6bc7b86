// npm run bench -- machine: commands of a user-defined state machine beside puts of the KV store, alternating on the same
// three replicas, with a CPU profile of both.
import { join } from 'node:path'
import { commandOf } from '../harness/builds.ts'
import { markdownTable, short, whole } from '../base/markdown.ts'
import { median, pairRatios } from '../base/stats.ts'
import { note, numberOf, numbersOf, optionsOf, runTool, tempDir } from '../base/tool.ts'
import { childrenOf, usageOf } from '../base/usage.ts'
import { freeAddress, run, until } from '../harness/kit.ts'
import { startClient, type Client } from '../harness/processes.ts'
import { connectAdmin } from '../harness/sdk.ts'
import { PARTS } from '../profile/parts.ts'
import { buildTable } from './builds.ts'
import { costTable } from './costs.ts'
import { MACHINE_PARTS, type MachinePart } from './self.ts'
import type * as Server from './server.ts'
import type * as Workload from './workload.ts'
import type { Done, Work } from './workload.ts'

const HELP = `Measures commands of a machine of one's own beside puts of the key-value store: the same text is put under the same key, on
the same three replicas, in turns. Says where the processor time of both goes. The time of the machine's own
processes has its own column on Linux. The profile covers only the main thread of each server. It needs the file
of each function, so this cluster runs from the sources.

Usage: npm run bench -- machine [options]

  --entries LIST   sizes of the state for the table of costs per command (default: 100000,1000000)
  --part NAME      costs, cluster or all (default: all)
  --against DIR    instead, compare this checkout with another built one, on Linux
  --callers LIST   calls in flight (default: 64,256)
  --rounds N       of each; medians are printed (default: 5)
  --seconds N      of a round (default: 3)`

/** The number of warm-up rounds, in which all processes compile their code. */
const WARM_UP = 2
const ALL_PARTS = [...MACHINE_PARTS, ...PARTS]
const SERVERS = ['c1', 'r1', 'r2', 'r3']
const GROUP = 'shelf'
const KINDS = ['put', 'command'] as const

type Kind = Work['kind']
type Profiled = Client<Omit<typeof Server, 'serve'>>
interface Round extends Done {
  /** CPU time per operation, in µs. */
  readonly client: number
  readonly servers: number
  readonly machines: number
}
interface Cluster {
  readonly servers: readonly Profiled[]
  readonly client: Client<typeof Workload>
}

await runTool(async (atEnd) => {
  const given = optionsOf(HELP, {
    entries: '100000,1000000',
    part: 'all',
    against: '',
    callers: '64,256',
    rounds: '5',
    seconds: '3',
  })
  const callers = numbersOf('callers', given.callers)
  const rounds = numberOf('rounds', given.rounds)
  const ms = numberOf('seconds', given.seconds) * 1_000
  if (given.against !== '')
    return void process.stdout.write(`${await buildTable(atEnd, given.against, { callers, rounds, ms })}\n`)
  if (given.part !== 'cluster') process.stdout.write(`${await costTable(numbersOf('entries', given.entries))}\n\n`)
  if (given.part === 'costs') return
  const dir = tempDir(atEnd)
  const config = await freeAddress()
  note('starting …')
  const servers = SERVERS.map(() => startClient<typeof Server>(atEnd, import.meta.resolve('./server.ts')))
  await Promise.all(SERVERS.map((id, i) => servers[i]!.ask('serve', id, join(dir, id), config)))
  // A replica is ready before the config service knows it, and a group can be created only on known servers.
  const admin = connectAdmin([config])
  const isFormed = async (): Promise<boolean> => (await admin.getConfig()).members.length === SERVERS.length - 1
  await until('the first group', isFormed).finally(() => admin.close())
  const create = ['--config', config, 'group', 'create', GROUP, '--machine', GROUP]
  await run(process.execPath, [commandOf(), ...create])
  const client = startClient<typeof Workload>(atEnd, import.meta.resolve('./workload.ts'))
  await client.ask('open', `coppice://${config}`, GROUP)
  const cluster = { servers, client }

  const rows = []
  for (const count of callers) rows.push(...(await compared(cluster, count, rounds, ms)))
  process.stdout.write(
    `${markdownTable(['callers', '', 'a second', "client's µs", "servers' µs", "machines' µs"], rows, 2)}\n\n`,
  )
  const most = Math.max(...callers)
  process.stdout.write(
    `µs of an operation by part, ${most} callers:\n\n${await profiled(cluster, { callers: most, ms })}\n`,
  )
})

/** The two kinds alternate, so that both see the same background load. */
async function compared(cluster: Cluster, callers: number, rounds: number, ms: number): Promise<string[][]> {
  const found: Record<Kind, Round[]> = { put: [], command: [] }
  for (let round = -WARM_UP; round < rounds; round++) {
    for (const kind of KINDS) {
      const result = await measured(cluster, { kind, callers, ms })
      if (round < 0) continue
      found[kind].push(result)
      note(`${callers} callers, round ${round + 1}: ${whole(result.perSecond)} ${kind}s a second`)
    }
  }
  const rateOf = (kind: Kind): number[] => found[kind].map(({ perSecond }) => perSecond)
  const part = pairRatios(rateOf('command'), rateOf('put')).median
  const middle = (kind: Kind, name: keyof Round): number => median(found[kind].map((each) => each[name]))
  return [
    ...KINDS.map((kind) => [
      String(callers),
      `${kind}s`,
      whole(middle(kind, 'perSecond')),
      short(middle(kind, 'client')),
      short(middle(kind, 'servers')),
      short(middle(kind, 'machines')),
    ]),
    [String(callers), 'commands to puts, round by round', `${whole(100 * part)} %`, '', '', ''],
  ]
}

async function measured({ servers, client }: Cluster, work: Work): Promise<Round> {
  const micros = () => Promise.all([microsOf([client]), microsOf(servers), machineMicrosOf(servers)])
  const before = await micros()
  const done = await client.ask('work', work)
  const [ofClient, ofServers, ofMachines] = (await micros()).map((after, i) => (after - before[i]!) / done.operations)
  return { ...done, client: ofClient!, servers: ofServers!, machines: ofMachines! }
}

/** A profile gives the share of each part of a process, and the process's CPU time gives the total. */
async function profiled(cluster: Cluster, work: Omit<Work, 'kind'>): Promise<string> {
  const columns: ((part: MachinePart) => number)[] = []
  for (const kind of KINDS) {
    const sides: Record<'client' | 'servers', readonly Profiled[]> = {
      client: [cluster.client],
      servers: cluster.servers,
    }
    await Promise.all([...sides.client, ...sides.servers].map(({ ask }) => ask('startProfile')))
    const round = await measured(cluster, { kind, ...work })
    for (const side of ['client', 'servers'] as const) {
      const times = await Promise.all(sides[side].map(({ ask }) => ask('stopProfile')))
      const timeOf = (part: MachinePart): number => times.reduce((sum, each) => sum + (each[part] ?? 0), 0)
      const all = ALL_PARTS.reduce((sum, part) => sum + timeOf(part), 0)
      columns.push((part) => (timeOf(part) / all) * round[side])
    }
  }
  const headings = ['part', ...KINDS.flatMap((kind) => [`${kind}: client`, `${kind}: servers`])]
  const rows = ALL_PARTS.map((part) => [part, ...columns.map((column) => short(column(part)))])
  return markdownTable(headings, rows)
}

async function microsOf(children: readonly Profiled[]): Promise<number> {
  const all = await Promise.all(children.map(({ ask }) => ask('micros')))
  return all.reduce((sum, micros) => sum + micros, 0)
}

/** The CPU time of the servers' child processes, or 0 where the system does not describe them. */
function machineMicrosOf(servers: readonly Profiled[]): number {
  return process.platform === 'linux' ? 1_000 * usageOf(childrenOf(servers.map(({ pid }) => pid))).cpuMs : 0
}
