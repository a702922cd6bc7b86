// Reads the body of an HTTP request or response.
import type { IncomingMessage } from '../process/node-types.js'

/**
 * The body as UTF-8 text, or undefined if it is longer than `maxBytes`. The rest of such a body is not read.
 * @internal
 */
export async function readBody(message: IncomingMessage, maxBytes: number): Promise<string | undefined> {
  const parts: Buffer[] = []
  let bytes = 0
  for await (const part of message as AsyncIterable<Buffer>) {
    bytes += part.length
    if (bytes > maxBytes) return undefined
    parts.push(part)
  }
  return Buffer.concat(parts).toString()
}
