// A lower bound for a replicated write on this host: Node processes that relay a batch, append it durably and
// acknowledge it, without any protocol or state. A process without successors is a backup. The other one waits for its
// own disk and for all backups.
import { once } from 'node:events'
import { constants, openSync, writeSync } from 'node:fs'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'

const MIB = 1024 * 1024
const BUFFER_BYTES = 32 * MIB

let batches = 0
let last = { cpu: process.cpuUsage(), batches }

/** Relays batches of `bytes` bytes. Resolves with the server's port. */
export async function serve(file: string, bytes: number, backupPorts: number[]): Promise<number> {
  const [batch, ack] = [Buffer.alloc(bytes, 'b'), Buffer.alloc(1)]
  const fd = openSync(file, constants.O_RDWR | constants.O_CREAT | constants.O_DSYNC)
  for (let at = 0; at < BUFFER_BYTES; at += MIB) writeSync(fd, Buffer.alloc(MIB), 0, MIB, at)
  let client: Socket
  let [received, answered] = [0, 0]
  const acked = backupPorts.map(() => 0)
  const answer = (): void => {
    for (const least = Math.min(batches, ...acked); answered < least; answered++) client.write(ack)
  }
  const backups = backupPorts.map((port, i) =>
    connect({ port, host: '127.0.0.1', noDelay: true }).on('data', ({ length }: Buffer) => {
      acked[i]! += length
      answer()
    }),
  )
  const server = createServer({ noDelay: true }, (socket) => {
    client = socket.on('data', ({ length }: Buffer) => {
      for (received += length; received >= bytes; received -= bytes) {
        for (const backup of backups) backup.write(batch)
        writeSync(fd, batch, 0, bytes, (batches++ * bytes) % (BUFFER_BYTES - bytes))
        answer()
      }
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

/** The CPU time per batch since the last call, in µs. */
export function cost(): number {
  const { user, system } = process.cpuUsage(last.cpu)
  const counted = Math.max(batches - last.batches, 1)
  last = { cpu: process.cpuUsage(), batches }
  return (user + system) / counted
}
