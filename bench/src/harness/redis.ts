// Starts redis-server on loopback.
import { once } from 'node:events'
import { connect } from 'node:net'
import { tempDir, type AtEnd } from '../base/tool.ts'
import { freePort, until } from './kit.ts'
import { startProgram } from './processes.ts'

/** With these flags Redis loses nothing, because it syncs its append-only file before every reply. */
export const DURABLE = ['--appendonly', 'yes', '--appendfsync', 'always', '--save', '']

export interface Redis {
  readonly port: number
  readonly pid: number
}

export async function startRedis(atEnd: AtEnd, flags: readonly string[], parent?: string): Promise<Redis> {
  const port = await freePort()
  const place = ['--port', String(port), '--bind', '127.0.0.1', '--dir', tempDir(atEnd, parent)]
  const pid = startProgram(atEnd, 'redis-server', [...place, ...flags])
  await until('readiness of Redis', async () => (await ask(port, 'PING')).startsWith('+PONG'))
  return { port, pid }
}

/** Starts a durable primary and `count` durable replicas of it. The primary comes first. */
export async function startReplicatedRedis(atEnd: AtEnd, count: number, parent: string): Promise<Redis[]> {
  const primary = await startRedis(atEnd, DURABLE, parent)
  const flags = [...DURABLE, '--replicaof', `127.0.0.1 ${primary.port}`]
  const replicas = await Promise.all(Array.from({ length: count }, () => startRedis(atEnd, flags, parent)))
  const online = async () => (await ask(primary.port, 'INFO replication')).match(/^slave\d+:.*state=online/gm)
  await until('replication of Redis', async () => (await online())?.length === count)
  return [primary, ...replicas]
}

/** Sends one command and returns the beginning of the reply. */
async function ask(port: number, command: string): Promise<string> {
  const socket = connect(port, '127.0.0.1')
  socket.write(`${command}\r\n`)
  return String(await once(socket, 'data').finally(() => socket.destroy()))
}
