// A config server and replicas that host one user-defined machine. Each server can be restarted with another command.
import { connect } from '@coppice/vkv'
import { onTestFinished } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import type { Host } from '../../kit/host.ts'
import { freeAddress, until } from '../../kit/index.mjs'

/** The options of Node.js that set an environment variable in a server. */
export const withSetting = (name: string, value: string) => [
  '--import',
  `data:text/javascript,process.env.${name}="${value}"`,
]

/** `start` restarts all servers with the given command, and `restart` one of them. Server 0 is the config server. */
export async function newGroup(size: number, module: string) {
  const cluster = new Cluster()
  onTestFinished(() => cluster.stop())
  const ids = ['c1', ...Array.from({ length: size }, (_, i) => `r${i + 1}`)]
  const addresses: string[] = []
  for (const _ of ids) addresses.push(await freeAddress())
  const config = addresses[0]!
  const servers: Host[] = []
  /** The Node.js with which each server starts next. Default: this one. */
  const nodes: string[] = []
  const kill = () => Promise.all(servers.map((server) => server.kill()))
  const restart = async (i: number, ...command: string[]): Promise<Host> => {
    // After SIGTERM, a replica would wait in vain for a spare to take its place.
    await servers[i]?.stop('SIGINT')
    const flags =
      i === 0 ? ['--peers', `c1=${config}`, '--wanted', `${size}`] : ['--config', config, '--machine', module]
    const options = { node: [nodes[i] ?? process.execPath, ...command.slice(0, -1)], command: command.at(-1)! }
    const server = (servers[i] = cluster.addServer(ids[i]!, addresses[i]!, flags, options))
    await server.start()
    return server
  }
  const start = async (...command: string[]): Promise<Host[]> => {
    await kill()
    return Promise.all(ids.map((_, i) => restart(i, ...command)))
  }
  const coppice = (...args: string[]) => runCommand([...args, '--config', config])
  const equalStates = () => until('equal states', async () => (await coppice('verify')).code === 0)
  const connectDb = async () => {
    const db = await connect(`coppice://${config}`, { timeout: '100s' })
    onTestFinished(() => db.close())
    return db
  }
  return { dir: cluster.dir, config, nodes, start, restart, kill, coppice, equalStates, connect: connectDb }
}
