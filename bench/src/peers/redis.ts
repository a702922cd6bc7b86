// Starts Redis configured to lose nothing: its append-only file is synced to disk before every reply. It runs either
// alone, or with two replicas that are configured alike.
import { connect } from 'node:net'
import { join } from 'node:path'
import { mkdirSync } from 'node:fs'
import { freePorts, startServer, untilReady, type Started } from '../base/server-process.ts'
import type { Side } from '../base/side.ts'
import type { AtEnd } from '../base/tool.ts'
import type { RedisOptions } from './redis-store.ts'
import type { ReplicatedOptions } from './replicated-redis-store.ts'

const STORE = new URL('./redis-store.ts', import.meta.url).href
const REPLICATED_STORE = new URL('./replicated-redis-store.ts', import.meta.url).href
const DURABLE = ['--appendonly', 'yes', '--appendfsync', 'always', '--save', '']
const COPIES = 2

export async function startDurableRedis(
  atEnd: AtEnd,
  program: string,
  dir: string,
): Promise<Started & { port: number }> {
  const [port] = (await freePorts(1)) as [number]
  return { port, ...(await startOne(atEnd, program, dir, port)) }
}

/** Returns the same server twice, once for each client setting. The faster one counts. */
export async function startRedis(atEnd: AtEnd, program: string, dir: string): Promise<Side[]> {
  const { port, pid, stop } = await startDurableRedis(atEnd, program, dir)
  return [false, true].map((autoPipelining) => {
    const options: RedisOptions = { port, autoPipelining }
    return {
      name: 'Redis',
      setting: `auto-pipelining ${autoPipelining ? 'on' : 'off'}`,
      replicas: 1,
      store: { module: STORE, options },
      watched: [{ id: 'redis', pid }],
      stop,
    }
  })
}

/** A put is acknowledged once both replicas have received it. */
export async function startThreeRedis(atEnd: AtEnd, program: string, dir: string): Promise<Side> {
  const [port, ...others] = (await freePorts(1 + COPIES)) as [number, ...number[]]
  const primary = await startOne(atEnd, program, dir, port)
  const following = ['--replicaof', `127.0.0.1 ${port}`]
  const copies = await Promise.all(others.map((each) => startOne(atEnd, program, dir, each, following)))
  await untilReady('replication of Redis', async () => {
    const online = (await ask(port, 'INFO replication')).match(/^slave\d+:.*state=online/gm)
    return online?.length === COPIES
  })
  const options: ReplicatedOptions = { port, copies: COPIES }
  const started = [primary, ...copies]
  return {
    name: 'Redis',
    replicas: started.length,
    store: { module: REPLICATED_STORE, options },
    watched: started.map(({ pid }, i) => ({ id: `redis-${i + 1}`, pid })),
    async stop() {
      await Promise.all(started.map(({ stop }) => stop()))
    },
  }
}

async function startOne(
  atEnd: AtEnd,
  program: string,
  parent: string,
  port: number,
  more: readonly string[] = [],
): Promise<Started> {
  const dir = join(parent, String(port))
  mkdirSync(dir)
  const place = ['--port', String(port), '--bind', '127.0.0.1', '--dir', dir]
  const started = startServer(atEnd, program, [...place, ...DURABLE, ...more])
  await untilReady('Redis', async () => (await ask(port, 'PING')).startsWith('+PONG'))
  return started
}

/** Sends one command and returns the beginning of the reply. */
function ask(port: number, command: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, '127.0.0.1', () => socket.write(`${command}\r\n`))
    socket.once('error', reject)
    socket.once('data', (data) => {
      socket.destroy()
      resolve(data.toString())
    })
  })
}
