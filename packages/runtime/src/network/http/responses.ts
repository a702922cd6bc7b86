// Writes complete HTTP responses.
import type { ServerResponse } from '../../process/node-types.ts'

/** Sends a JSON response. */
export function sendJson(response: ServerResponse, value: object | null, status = 200): void {
  response
    .writeHead(status, { 'content-type': 'application/json', 'cache-control': 'no-store' })
    .end(`${JSON.stringify(value)}\n`)
}

/** Sends one line of text as the response. */
export function sendText(response: ServerResponse, text: string, status = 200): void {
  response
    .writeHead(status, { 'content-type': 'text/plain; charset=utf-8', 'cache-control': 'no-store' })
    .end(`${text}\n`)
}
