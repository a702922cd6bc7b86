// The client of the administrative routes. It returns a reply only if that fits the schema in the table of routes.
import { misfitOf, ROUTES, type Fitting, type JsonPath, type ReplyOf } from '@coppice/protocol/internal/routes'
import type { ReplySchema } from '@coppice/protocol/internal/routes'
import { askHttp, ReplyError, type Connect, type HttpAnswer, type HttpCall } from './client.ts'

/** Rejects with a ReplyError if the server has responded, and otherwise with the error of the connection. */
export async function askRoute<P extends JsonPath>(
  address: string,
  path: P,
  connect: Connect,
  call: HttpCall,
): Promise<ReplyOf<P>> {
  const schema: ReplySchema = ROUTES[path].reply
  return replyIn(await askHttp(address, path, connect, call), path, schema) as ReplyOf<P>
}

/** Returns the reply as it was sent, with any unknown fields. Throws a ReplyError if there is none. */
export function replyIn<S extends ReplySchema>({ status, body }: HttpAnswer, path: string, schema: S): Fitting<S> {
  const json = jsonIn(body)
  if (status !== 200) throw new ReplyError(status, errorIn(json) ?? (body.trim() || `HTTP status ${status}`))
  const misfit = json === undefined ? 'it is not JSON' : misfitOf(schema, json)
  if (misfit === undefined) return json as Fitting<S>
  throw new ReplyError(
    status,
    `the reply to ${path} is not valid (${misfit}); check that the address leads to a Coppice server of this or an adjacent release`,
  )
}

function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

function errorIn(json: unknown): string | undefined {
  return json instanceof Object && 'error' in json && typeof json.error === 'string' ? json.error : undefined
}
