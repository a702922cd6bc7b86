// Runs a unary JSON call within the memory slots that gRPC calls take too.
import type { ServerResponse } from '../node-types.ts'
import { hasPagedList } from '../schema/message.ts'
import { PagedList } from '../schema/paged-list.ts'
import type { Call, UnaryMethod } from '../services/method.ts'
import { PAGED_RESPONSE_BYTES, poolFor } from '../services/slots.ts'

/** The text of a response, or a value whose paged lists are read while it is sent. */
type Result = string | { readonly paged: unknown }

export function runWithinSlots(
  call: Call,
  method: UnaryMethod,
  request: unknown,
  response: ServerResponse,
): Promise<Result> {
  const run = async (): Promise<Result> => {
    const json = method.response.toJson(await method.unary(call, request))
    if (!hasPagedList(json)) return JSON.stringify(json)
    await call.gateway.connections.use(call.token, () => checkPages(json))
    return { paged: json }
  }
  const txn = method.transaction?.of(request)
  const pool = txn && poolFor(txn)
  // A pipelined response has no socket yet. It must not hold memory for which a response before it could wait.
  if (pool === undefined || response.socket === null) return run()
  return call.slots.respond(txn!, pool, run, bytesOf)
}

function bytesOf(result: Result): number {
  return typeof result === 'string' ? result.length : PAGED_RESPONSE_BYTES
}

/** HTTP sends its status first, so the pages are read once beforehand. An error can then name a key whose value is lost. */
async function checkPages(json: unknown): Promise<void> {
  if (json instanceof PagedList) for await (const page of json.encodedPages()) void page
  else for (const value of Object.values(json as object).filter(hasPagedList)) await checkPages(value)
}
