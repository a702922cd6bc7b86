// A client for the streams of etcd's JSON API over a WebSocket.
import { on, once } from 'node:events'
import { onTestFinished } from 'vitest'
import { WebSocket, type ClientOptions } from 'ws'

/** Rejects if the handshake is refused. `closed` resolves with the close code. */
export async function openJsonSocket(url: string, options: ClientOptions = {}, protocols: string[] = []) {
  const socket = new WebSocket(url, protocols, options)
  onTestFinished(() => socket.terminate())
  const closed = new Promise<number>((resolve) => socket.once('close', resolve))
  const messages = on(socket, 'message')
  await once(socket, 'open')
  return {
    socket,
    closed,
    send: (request: object) => socket.send(JSON.stringify(request)),
    next: async () => JSON.parse(String((await messages.next()).value![0])),
  }
}
