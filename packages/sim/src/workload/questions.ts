// Sends raw messages directly to chosen servers, which the client library never does: a single operation in a frame, or
// a single request whose reply is returned.
import { writeU32 } from '@coppice/protocol'
import type { ClientToConfig, ClientToReplica, Message, Millis, Ops } from '@coppice/protocol'
import type { ClientHost } from '../hosts/client-host.ts'

/** Encodes one operation or query into its own buffer. */
export function opsOf(operation: Uint8Array): Ops {
  const buffer = new Uint8Array(4 + operation.length)
  writeU32(buffer, 0, operation.length)
  buffer.set(operation, 4)
  return { buffer, start: 0, end: buffer.length }
}

/** Returns a server's first reply on a new connection, or undefined if none arrives in time. */
export function askOnce(
  host: ClientHost,
  address: string,
  question: ClientToConfig | ClientToReplica,
  withinMs: Millis,
): Promise<Message | undefined> {
  return new Promise((resolve) => {
    const link = host.dial(address)
    const end = (answer: Message | undefined): void => {
      cancel()
      link.onMessage = link.onClose = undefined
      link.close()
      resolve(answer)
    }
    const cancel = host.clock.after(withinMs, () => end(undefined))
    link.onMessage = end
    link.onClose = () => end(undefined)
    link.send(question)
  })
}
