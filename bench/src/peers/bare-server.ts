// One bare server. It passes each batch to its backups, writes it durably, applies it, and replies when the backups have
// replied.
import { once } from 'node:events'
import { constants, openSync, writeSync } from 'node:fs'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { dial, OPERATION_HEAD_BYTES, receive, send } from './bare-wire.ts'

/** The log is a ring in a file that has been written once, so that an append changes no metadata. */
const LOG_BYTES = 64 * 1024 * 1024

const values = new Map<string, Buffer>()
let backups: ReturnType<typeof dial>[]
let log: number
let logEnd = 0

/** Resolves with the server's port. A server without backups is a backup. */
export async function serve(file: string, backupPorts: number[]): Promise<number> {
  backups = backupPorts.map((port) => dial(port))
  log = openSync(file, constants.O_CREAT | constants.O_WRONLY | constants.O_DSYNC)
  append(Buffer.alloc(LOG_BYTES))
  const handle = backups.length === 0 ? asBackup : asPrimary
  const server = createServer((socket) => receive(socket, (batch) => handle(socket, batch)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

function append(bytes: Buffer): void {
  if (logEnd >= LOG_BYTES) logEnd = 0
  logEnd += writeSync(log, bytes, 0, bytes.length, logEnd)
}

/** Returns the values of the gets. */
function apply(batch: Buffer): Buffer[] {
  const found: Buffer[] = []
  for (let at = 0, end; at < batch.length; at = end) {
    const keyEnd = at + OPERATION_HEAD_BYTES + batch[at]!
    end = keyEnd + batch.readUInt32BE(at + 1)
    const key = batch.toString('latin1', at + OPERATION_HEAD_BYTES, keyEnd)
    let value = values.get(key)
    // All values of a key have the same size.
    if (value === undefined) values.set(key, (value = Buffer.allocUnsafe(end - keyEnd)))
    if (end === keyEnd) found.push(value)
    else batch.copy(value, 0, keyEnd, end)
  }
  return found
}

function asBackup(socket: Socket, batch: Buffer): void {
  append(batch)
  send(socket, [])
  apply(batch)
}

function asPrimary(socket: Socket, batch: Buffer): void {
  // A connection carries either gets or puts.
  if (batch.readUInt32BE(1) === 0) return send(socket, apply(batch))
  void Promise.all(backups.map(({ ask }) => ask(batch))).then(() => send(socket, []))
  append(batch)
  apply(batch)
}
