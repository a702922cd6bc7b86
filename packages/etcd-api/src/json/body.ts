// Reads the body of a JSON request: one object, or several in a row for a streaming method.
import { MAX_ETCD_TXN_DEPTH } from '@coppice/protocol'
import { jsonShapeProblem } from '@coppice/runtime/server'
import { CANCELED, invalidArgument, requestTooLarge } from '../errors.ts'
import type { IncomingMessage } from '../node-types.ts'
import { RequestBuffer } from '../request-budget.ts'

/** A nested transaction takes three levels. The largest transaction has about 100,000 tokens. */
const MAX_SHAPE = { depth: 4 * MAX_ETCD_TXN_DEPTH, tokens: 300_000 }
/** The maximum number of requests that one body may contain for a streaming method. */
const MAX_VALUES = 16_384
/** An integer with this many digits may not fit a double. */
const LONG_INTEGER = /^-?\d{16,}$/

/** `maxRequestBytes` is the limit over gRPC. JSON may be a third larger, because values are encoded as base64. */
export function maxJsonBytes(maxRequestBytes: number): number {
  return Math.ceil((maxRequestBytes * 4) / 3)
}

export function readBody(request: IncomingMessage, maxRequestBytes: number): Promise<Buffer> {
  const maxBytes = maxJsonBytes(maxRequestBytes)
  return new Promise((resolve, reject) => {
    if (request.destroyed) throw CANCELED
    const body = new RequestBuffer()
    const fail = (error: unknown): void => {
      body.release()
      // The rest of the body is discarded, so that the client gets to read the error.
      request.off('data', onData).resume()
      reject(error as Error)
    }
    const onData = (chunk: Buffer): void => {
      try {
        body.add(chunk)
        if (body.length > maxBytes) throw requestTooLarge(`the request body exceeds the limit of ${maxBytes} bytes`)
      } catch (error) {
        fail(error)
      }
    }
    request.on('data', onData).on('error', fail)
    request.on('end', () => resolve(body.take()))
  })
}

/** Returns the JSON values in a body. An empty body is one empty request. Long integers become strings. */
export function parseBody(body: Buffer): unknown[] {
  const text = body.toString().replace(/^\uFEFF/, '')
  const problem = jsonShapeProblem(text, MAX_SHAPE)
  if (problem !== undefined) throw invalidArgument(`the body ${problem}`)
  const texts = splitValues(text)
  try {
    return texts.length === 0 ? [{}] : texts.map((each) => JSON.parse(each) as unknown)
  } catch (error) {
    throw invalidArgument(`the body is not valid JSON: ${(error as Error).message}`)
  }
}

/** Splits the text after each top-level object, and quotes the integers that `JSON.parse` would round. */
function splitValues(text: string): string[] {
  const values: string[] = []
  const token = /["{}]|-?\d[\d.eE+-]*/g
  let value = ''
  let copied = 0
  let depth = 0
  for (let match = token.exec(text); match !== null; match = token.exec(text)) {
    const [found] = match
    if (found === '"') token.lastIndex = endOfString(text, token.lastIndex)
    else if (found === '{') depth++
    else if (found === '}' && --depth === 0) {
      if (values.length === MAX_VALUES) throw requestTooLarge(`the body exceeds the limit of ${MAX_VALUES} requests`)
      values.push(value + text.slice(copied, token.lastIndex))
      ;[value, copied] = ['', token.lastIndex]
    } else if (LONG_INTEGER.test(found)) {
      value += `${text.slice(copied, match.index)}"${found}"`
      copied = token.lastIndex
    }
  }
  const rest = value + text.slice(copied)
  return rest.trim() === '' ? values : [...values, rest]
}

/** Returns the position after the closing quote of the string whose content begins at `start`. */
function endOfString(text: string, start: number): number {
  for (let at = text.indexOf('"', start); at >= 0; at = text.indexOf('"', at + 1)) {
    let backslashes = 0
    while (text[at - 1 - backslashes] === '\\') backslashes++
    if (backslashes % 2 === 0) return at + 1
  }
  return text.length
}
