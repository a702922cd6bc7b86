// npm run bench -- idle: the cost of an idle cluster beside an idle etcd, and the start-up time of the command.
import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { commandOf, ROOT } from '../harness/builds.ts'
import { markdownTable } from '../base/markdown.ts'
import { median } from '../base/stats.ts'
import { note, numberOf, optionsOf, runTool, tempDir, type AtEnd } from '../base/tool.ts'
import { ownMachineMiB, usageOf } from '../base/usage.ts'
import { startEtcd } from '../harness/etcd.ts'
import { freeAddress, Host, isInstalled } from '../harness/kit.ts'

const HELP = `npm run bench -- idle [--settle 30] [--seconds 10] [--rounds 3] [--watch etcd|native] [--against BUILT_CHECKOUT]

Starts three hosts with "init" and "join", "coppice dev", and three members of etcd with TLS if it is on the PATH. After
--settle seconds it measures all of them at once, and prints the median of the rounds. Linux only.
--watch adds three more hosts, on which etcdctl or "coppice kv watch" keeps one watch open.`
const START_UP_RUNS = 11

interface Cluster {
  readonly name: string
  readonly pids: readonly number[]
}

interface Hosts {
  readonly pids: readonly number[]
  /** The data directory of the first host. */
  readonly dataDir: string
  /** The address of the first host's replica. */
  readonly replica: string
  readonly token: string
}

await runTool(async (atEnd) => {
  const options = optionsOf(HELP, { settle: '30', seconds: '10', rounds: '3', watch: '', against: '' })
  if (!['', 'etcd', 'native'].includes(options.watch)) throw new RangeError('--watch must be etcd or native')
  const seconds = numberOf('seconds', options.seconds)
  const dir = tempDir(atEnd)
  const clusters: Cluster[] = []
  const watchers: ChildProcess[] = []
  const commands: [string, string[]][] = [['node -e 0', ['-e', '0']]]
  for (const [i, root] of [ROOT, ...(options.against === '' ? [] : [resolve(options.against)])].entries()) {
    const label = i === 0 ? '' : ' (--against)'
    const command = commandOf(root)
    clusters.push({
      name: `three hosts${label}`,
      pids: (await startHosts(atEnd, command, join(dir, `hosts-${i}`))).pids,
    })
    if (options.watch !== '') {
      const hosts = await startHosts(atEnd, command, join(dir, `watched-${i}`))
      watchers.push(openWatch(atEnd, options.watch, command, hosts))
      clusters.push({ name: `three hosts with one watch${label}`, pids: hosts.pids })
    }
    const data = join(dir, `dev-${i}`)
    const dev = await start(atEnd, command, data, ['dev', '--port', '0', '-o', 'json'])
    clusters.push({ name: `coppice dev${label}`, pids: [dev.pid] })
    commands.push([`coppice kv put${label}`, [command, 'kv', 'put', 'key', 'value', '--data', data]])
  }
  if (isInstalled('etcd'))
    clusters.push({ name: 'etcd', pids: (await startEtcd(atEnd, { parent: dir, tls: true, peerTls: true })).pids() })
  else note('etcd is not on the PATH and is skipped')
  await sleep(numberOf('settle', options.settle, 0) * 1_000)

  const samples = [clusters.map(({ pids }) => usageOf(pids))]
  for (let round = 0; round < numberOf('rounds', options.rounds); round++) {
    await sleep(seconds * 1_000)
    samples.push(clusters.map(({ pids }) => usageOf(pids)))
  }
  if (watchers.some(({ exitCode }) => exitCode !== null)) throw new Error('a watch ended before the measurement did')
  const rows = clusters.map(({ name, pids }, i) => {
    const perSecond = (field: 'cpuMs' | 'wakeUps'): number =>
      median(samples.slice(1).map((sample, round) => (sample[i]![field] - samples[round]![i]![field]) / seconds))
    const { processes, pssMiB } = samples.at(-1)![i]!
    return [
      name,
      `${processes}`,
      (perSecond('cpuMs') / 10).toFixed(1),
      perSecond('wakeUps').toFixed(0),
      pssMiB.toFixed(0),
      median(pids.map(ownMachineMiB)).toFixed(0),
    ]
  })
  const headings = ['idle', 'processes', '% of a core', 'wake-ups/s', 'PSS, MiB', 'one on its own machine, MiB']
  process.stdout.write(`${markdownTable(headings, rows)}\n\n`)

  const runs = Array.from({ length: START_UP_RUNS }, () => commands.map(([, args]) => durationOf(args)))
  const times = commands.map(([name], i) => [name, median(runs.map((run) => run[i]!)).toFixed(0)])
  process.stdout.write(`${markdownTable(['whole process', 'ms'], times)}\n`)
})

async function startHosts(atEnd: AtEnd, command: string, dir: string): Promise<Hosts> {
  const startHost = async (name: string, words: string[], input?: string) =>
    start(atEnd, command, join(dir, name), [...words, '--listen', await freeAddress(), '--log-level', 'error'], input)
  const first = await startHost('a', ['init', '-o', 'json'])
  const { join: joinLine, token } = JSON.parse(first.line) as { join: string; token: string }
  const pids = [first.pid]
  for (const name of ['b', 'c']) pids.push((await startHost(name, ['join'], joinLine)).pid)
  const dataDir = join(dir, 'a')
  const machine = JSON.parse(readFileSync(join(dataDir, 'machine.json'), 'utf8')) as { replica: { address: string } }
  return { pids, dataDir, replica: machine.replica.address, token }
}

/** Keeps a watch open until the benchmark ends. */
function openWatch(atEnd: AtEnd, api: string, command: string, { dataDir, replica, token }: Hosts): ChildProcess {
  const ca = join(dataDir, 'r1', 'tls', 'roots.crt')
  const [program, ...args] =
    api === 'etcd'
      ? ['etcdctl', `--endpoints=https://${replica}`, `--cacert=${ca}`, `--user=any:${token}`, 'watch', 'key']
      : [process.execPath, command, 'kv', 'watch', 'key', '--data', dataDir]
  const child = spawn(program!, args, { stdio: ['ignore', 'ignore', 'inherit'] })
  atEnd(() => void child.kill('SIGKILL'))
  return child
}

/** Runs the command until the benchmark ends. Resolves with its first line of output. */
async function start(atEnd: AtEnd, command: string, dataDir: string, args: string[], input = '') {
  const host = new Host({ command, dataDir, args })
  host.detached = true
  atEnd(() => host.remove())
  const line = await host.start([], { stdin: `${input}\n` })
  return { pid: host.pid, line }
}

function durationOf(args: readonly string[]): number {
  const startedAt = performance.now()
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  if (status !== 0) throw new Error(`node ${args.join(' ')} failed:\n${stderr}`)
  return performance.now() - startedAt
}
