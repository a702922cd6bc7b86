// A config server and replicas that host one user-defined machine. Each server can be restarted with another command.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@coppice/vkv'
import { onTestFinished } from 'vitest'
import { runCommand } from '../../kit/command.mjs'
import { freeAddress, until } from '../../kit/index.mjs'
import { ServerProcess } from '../../kit/server-process.mjs'

/** The options of Node.js that set an environment variable in a server. */
export const withSetting = (name: string, value: string) => [
  '--import',
  `data:text/javascript,process.env.${name}="${value}"`,
]

/** `start` restarts all servers with the given command, and `restart` one of them. Server 0 is the config server. */
export async function newGroup(size: number, module: string) {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-machine-group-'))
  const ids = ['c1', ...Array.from({ length: size }, (_, i) => `r${i + 1}`)]
  const addresses: string[] = []
  for (const _ of ids) addresses.push(await freeAddress())
  const config = addresses[0]!
  const servers: ServerProcess[] = []
  /** The Node.js with which each server starts next. Default: this one. */
  const nodes: string[] = []
  const kill = () => Promise.all(servers.map((server) => server.kill()))
  onTestFinished(async () => {
    await kill()
    rmSync(dir, { recursive: true, force: true })
  })
  const restart = async (i: number, ...command: string[]): Promise<ServerProcess> => {
    // After SIGTERM, a replica would wait in vain for a spare to take its place.
    servers[i]?.signal('SIGINT')
    await servers[i]?.ending
    const [id, address] = [ids[i]!, addresses[i]!]
    const where = { id, kind: i === 0 ? 'config' : 'replica', address, dataDir: join(dir, id) } as const
    const role =
      i === 0
        ? ['configsvc', '--peers', `c1=${config}`, '--wanted', `${size}`]
        : ['replica', '--config', config, '--machine', module]
    const flags = ['--id', id, '--listen', address, '--data', where.dataDir]
    const server = (servers[i] = new ServerProcess(where, [...command, 'server', ...role, ...flags]))
    server.node = nodes[i] ?? server.node
    await server.start()
    return server
  }
  const start = async (...command: string[]): Promise<ServerProcess[]> => {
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
  return { dir, config, nodes, start, restart, kill, coppice, equalStates, connect: connectDb }
}
