// Reads the body of an HTTP request or response.
import type { IncomingMessage } from '../../process/node-types.ts'

/**
 * Returns the body as UTF-8 text, or undefined if the body is longer than `maxBytes`. In that case the rest of the body
 * is not read.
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
