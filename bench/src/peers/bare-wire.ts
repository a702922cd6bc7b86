// The messages of the bare processes. Each batch gets one reply, in order, which holds the values of its gets.
//
//   message:    u32 length · body
//   operation:  u8 length of the key · u32 length of the value, or 0 for a get · key · value
import { connect, type Socket } from 'node:net'

export const OPERATION_HEAD_BYTES = 5
const LENGTH_BYTES = 4

export function send(socket: Socket, parts: readonly Buffer[]): void {
  const message = Buffer.concat([Buffer.alloc(LENGTH_BYTES), ...parts])
  message.writeUInt32BE(message.length - LENGTH_BYTES)
  socket.write(message)
}

export function receive(socket: Socket, onMessage: (body: Buffer) => void): void {
  let length: number | undefined
  socket.setNoDelay().on('readable', () => {
    while ((length ??= (socket.read(LENGTH_BYTES) as Buffer | null)?.readUInt32BE()) !== undefined) {
      const body = length === 0 ? Buffer.alloc(0) : (socket.read(length) as Buffer | null)
      if (body === null) return
      length = undefined
      onMessage(body)
    }
  })
}

export function dial(port: number): { ask(batch: Buffer): Promise<Buffer>; close(): void } {
  const socket = connect(port, '127.0.0.1')
  const waiting: ((reply: Buffer) => void)[] = []
  receive(socket, (reply) => waiting.shift()!(reply))
  return {
    ask(batch) {
      send(socket, [batch])
      return new Promise((resolve) => waiting.push(resolve))
    },
    close: () => void socket.end(),
  }
}
