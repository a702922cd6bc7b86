// A lower bound for a replicated write on this host: Node processes that relay a batch, append it durably and
// acknowledge it, without any protocol or state. A process without successors is a backup. The other one waits for its
// own disk and for all backups. Arguments: FILE BYTES [PORT …]. The process reports its port and, on request, its cost
// per batch.
import { constants, openSync, writeSync } from 'node:fs'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { whole } from './whole-batches.ts'

const [, , file, size, ...ports] = process.argv
const bytes = Number(size)
const batch = Buffer.alloc(bytes, 'b')
const ack = Buffer.alloc(1)
const BUFFER_BYTES = 32 * 1024 * 1024

const fd = openSync(file!, constants.O_RDWR | constants.O_CREAT | constants.O_DSYNC)
for (let at = 0; at < BUFFER_BYTES; at += 1024 * 1024) writeSync(fd, Buffer.alloc(1024 * 1024), 0, 1024 * 1024, at)

let batches = 0
const append = (): void => void writeSync(fd, batch, 0, bytes, (batches++ * bytes) % (BUFFER_BYTES - bytes))

let client: Socket | undefined
let answered = 0
const acked = ports.map(() => 0)
const backups = ports.map((port, i) => {
  const socket = connect(Number(port), '127.0.0.1').setNoDelay(true)
  return socket.on('data', ({ length }: Buffer) => {
    acked[i]! += length
    answer()
  })
})

function answer(): void {
  for (const least = Math.min(batches, ...acked); answered < least; answered++) client!.write(ack)
}

const server = createServer((socket) => {
  client = socket.setNoDelay(true)
  socket.on(
    'data',
    whole(bytes, () => {
      for (const backup of backups) backup.write(batch)
      append()
      answer()
    }),
  )
})
server.listen(0, '127.0.0.1', () => process.send!((server.address() as AddressInfo).port))

let before = process.cpuUsage()
let counted = 0
process.on('message', () => {
  const { user, system } = process.cpuUsage(before)
  process.send!((user + system) / Math.max(batches - counted, 1))
  before = process.cpuUsage()
  counted = batches
})
process.once('disconnect', () => process.exit(0))
