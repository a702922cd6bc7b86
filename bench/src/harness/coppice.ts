// Starts Coppice on loopback: under `coppice dev`, which restarts its servers, or as servers that nothing restarts.
import { randomUUID } from 'node:crypto'
import { cpSync, existsSync, mkdirSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { note, type AtEnd } from '../base/tool.ts'
import { commandOf } from './builds.ts'
import * as kit from './kit.ts'
import { connect, connectAdmin } from './sdk.ts'
import { eventually, LONG_MS, type System } from './system.ts'

/** `coppice dev` and `coppice run` give their servers this environment. */
export const SERVER_ENV = {
  GLIBC_TUNABLES: process.env['GLIBC_TUNABLES'] ?? 'glibc.malloc.hugetlb=1:glibc.malloc.arena_max=1',
}

export interface DevOptions {
  /** Default: the bundled command of this clone. */
  readonly command?: string
  /** The directory below which the data is stored. */
  readonly parent?: string
  readonly replicas?: number
  readonly spares?: number
  /** Secures the cluster. Its clients then need the `token` or the `certificate`. */
  readonly tls?: boolean
  /** The delay before a killed server is restarted. */
  readonly restartAfter?: string
  /** Environment variables for the servers, which otherwise get none of the user's settings of Coppice. */
  readonly settings?: NodeJS.ProcessEnv
}

export interface Coppice extends System {
  readonly token: string | undefined
  readonly certificate: { readonly certFile: string; readonly keyFile: string } | undefined
  url(): string
  /** The replicas, and then the config servers. */
  servers(): { readonly id: string; readonly address: string; readonly pid: number }[]
  /** Makes a member the primary. */
  lead(member: number): Promise<unknown>
  /** Replaces the cluster with a restored one, which has another URL. */
  restore(file: string): Promise<void>
}

/** Each server has its own session, so that Linux gives it a share of the CPU however busy the clients are. */
export async function startCoppice(atEnd: AtEnd, options: DevOptions = {}): Promise<Coppice> {
  const { command: bin = commandOf(), replicas: wanted = 3, ...rest } = options
  const flags = ['--config-servers', '3', '--replicas', String(wanted)]
  // Ctrl-C reaches only this process, which stops everything in order.
  const cluster = await kit.startCoppice({ ...rest, bin, flags, detached: true })
  const { dir, addresses, pids, certificate } = cluster
  const dev: kit.Host = cluster.dev
  atEnd(cluster.close)
  const json = async (...args: string[]) => JSON.parse(await cluster.command(...args, '-o', 'json'))
  const { url, token } = options.tls ? await json('token', 'create', 'bench', '--scope', 'read,write,lock') : {}
  const urlOf = (): string => url ?? dev.url
  // Polling with the command would take half a core. The client connects only when a benchmark asks for something.
  let client: ReturnType<typeof connectAdmin> | undefined
  const admin = () => (client ??= connectAdmin(urlOf(), { token, timeout: kit.PATIENCE_MS }))
  const closeAdmin = async (): Promise<void> => {
    await client?.close()
    client = undefined
  }
  atEnd(closeAdmin)
  const replicas = () => dev.clusterJson.replicas
  const replica = (member: number) => replicas()[member]!
  const ids = (): string[] => replicas().map(({ id }) => id)
  const memberPids = () => (existsSync(join(dev.dataDir, 'cluster.json')) ? replicas().map(({ pid }) => pid) : [])
  const dirOf = (member: number): string => join(dev.dataDir, replica(member).id)
  const onData = (...args: string[]) => kit.run(process.execPath, [bin, '--data', dev.dataDir, ...args])
  const wholeAfter = (epoch: number, deadlineMs = LONG_MS) => {
    const isWhole = async () => {
      const config = await admin().getConfig()
      return config.epoch > epoch && config.members.length === wanted && config
    }
    return kit.until(`${wanted} members`, isWhole, deadlineMs)
  }
  const replace = async (member: number, signal: NodeJS.Signals): Promise<void> => {
    const { pid } = replica(member)
    process.kill(pid, signal)
    await kit.until('a new process', () => ![0, undefined, pid].includes(replica(member).pid), kit.PATIENCE_MS)
  }
  return {
    addresses,
    token,
    certificate,
    url: urlOf,
    dir,
    dirOf,
    pids,
    memberPids,
    servers: () => [...replicas(), ...dev.clusterJson.configServers],
    leader: async () => ids().indexOf((await wholeAfter(0)).members[0]!),
    async bystander() {
      const { members } = await admin().getConfig()
      return ids().indexOf(ids().find((id) => !members.includes(id)) ?? members.at(-1)!)
    },
    async epochs() {
      const { epochs } = await json('epochs')
      for (const { epoch, cause, detail } of epochs.slice(1)) note(`epoch ${epoch}: ${cause} (${detail})`)
      return epochs.length
    },
    lead(member) {
      const order = [...new Set([replica(member).id, ...ids()])]
      return eventually('the new primary', async () => (await admin().reconfigure(order, randomUUID())).ok)
    },
    crash: (member) => replace(member, 'SIGKILL'),
    async restart(member, signal) {
      const { epoch } = await admin().getConfig()
      await replace(member, signal)
      await wholeAfter(epoch, kit.PATIENCE_MS)
      // One epoch without the member, and one with it.
      return 2
    },
    killAll() {
      const all = [dev.clusterJson.dev.pid, ...memberPids()]
      // A server that saw the end of its supervisor would stop cleanly.
      for (const signal of ['SIGSTOP', 'SIGKILL']) for (const pid of all) process.kill(pid, signal)
      return kit.allGone(all)
    },
    startAll: () => cluster.start(LONG_MS),
    async wipe(member) {
      const { epoch } = await wholeAfter(0)
      const { pid } = replica(member)
      // The supervisor may restart the server at once, so the directory must be gone before it dies.
      process.kill(pid, 'SIGSTOP')
      renameSync(dirOf(member), join(dir, 'wiped'))
      process.kill(pid, 'SIGKILL')
      await wholeAfter(epoch)
    },
    historyCopied: () =>
      eventually('the copy of the key history', async () => {
        const response = await fetch(`http://${replica(0).address}/liveness`)
        const { groups } = (await response.json()) as { groups: Record<string, { missingHistory?: string[] }> }
        return Object.values(groups).every(({ missingHistory = [] }) => missingHistory.length === 0)
      }),
    backup: (file) => onData('backup', file),
    async restore(file) {
      await closeAdmin()
      await dev.remove()
      await onData('restore', file)
      await cluster.start(LONG_MS)
      await wholeAfter(0)
    },
  }
}

/** By default these are three config servers, three members and a spare. */
export async function startServers(atEnd: AtEnd, options: kit.ClusterOptions): Promise<kit.Cluster> {
  const cluster = await kit.Cluster.start({ command: commandOf(), client: { connect, connectAdmin }, ...options })
  atEnd(() => cluster.stop())
  return cluster
}

/**
 * Installs the package of the clone `root` in the folder `app`, as an application has it, and starts one config server and
 * three replicas from there. The package is a copy, because its adapters must find their libraries above `app`.
 */
export async function startInstalled(atEnd: AtEnd, root: string, app: string, options: kit.ClusterOptions) {
  const home = join(app, 'node_modules/coppice')
  mkdirSync(home, { recursive: true })
  for (const part of ['bin', 'dist', 'package.json']) cpSync(join(root, part), join(home, part), { recursive: true })
  // This file makes each import check that the clone's bundle is current, and is not packed.
  rmSync(join(home, 'dist/entries/package.json'), { force: true })
  symlinkSync(join(root, 'node_modules'), join(home, 'node_modules'))
  symlinkSync(join(root, 'node_modules/zod'), join(app, 'node_modules/zod'))
  const command = join(home, 'bin/coppice.js')
  const cluster = await startServers(atEnd, { parent: app, configServers: 1, replicas: 3, command, ...options })
  return { app, command, url: `coppice://${cluster.addresses[0]}`, pids: cluster.processes.map(({ pid }) => pid) }
}
