// Separates HTTP/2 connections from HTTP/1.1 connections on one port, by their first bytes.
import type { Server, Socket } from '../../process/node-types.ts'

/** The start of the HTTP/2 connection preface. No HTTP/1.1 method begins this way. */
const PREFACE = Buffer.from('PRI ')

/** From now on, connections of `http` that begin with the HTTP/2 preface go to `onHttp2`, with their bytes unread. */
export function divertHttp2(http: Server, onHttp2: (socket: Socket) => void): void {
  const parsers = http.listeners('connection') as ((socket: Socket) => void)[]
  http.removeAllListeners('connection')
  http.on('connection', (socket: Socket) => {
    const destroy = (): void => void socket.destroy()
    const look = (): void => {
      const head = socket.read(PREFACE.length) as Buffer | null
      if (head === null) return
      // Read the remaining buffered bytes too, so that they and the first bytes are put back into the socket as one
      // chunk.
      socket.unshift(Buffer.concat([head, (socket.read() as Buffer | null) ?? Buffer.alloc(0)]))
      socket.off('readable', look).off('end', destroy)
      if (head.equals(PREFACE)) onHttp2(socket)
      else for (const parse of parsers) parse.call(http, socket)
    }
    socket.on('error', destroy).on('end', destroy).on('readable', look)
  })
}
