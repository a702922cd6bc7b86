// Runs a unary JSON call within the memory slots that gRPC calls take too.
import { connectionOf } from '@coppice/runtime/server'
import { CANCELED } from '../errors.js'
import type { ServerResponse } from '../node-types.js'
import { hasPagedList } from '../schema/message.js'
import { PagedList } from '../schema/paged-list.js'
import type { Call, UnaryMethod } from '../services/method.js'
import {
  ConnectionSlots,
  GETS,
  LISTS,
  poolFor,
  SMALL_RESPONSE_BYTES,
  type Pool,
  type Slots,
} from '../services/slots.js'

/** The text of a response, or a value whose paged lists are read while it is sent. */
type Result = string | { readonly paged: unknown }

/** The call keeps its slot until its method has ended and its response has closed. */
export async function runWithinSlots(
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
  const pool = method.transaction && poolFor(method.transaction.of(request))
  // A pipelined response has no socket yet. It must not hold a slot for which a response before it could wait.
  if (pool === undefined || response.socket === null) return run()
  if (call.isCanceled) throw CANCELED
  const slot = new ResponseSlot(call, response)
  if (!slot.take(pool)) await slot.untilGranted()
  if (pool !== GETS) return run()
  const kept = await run().then((result) => {
    slot.release()
    const isSmall = typeof result === 'string' && result.length <= SMALL_RESPONSE_BYTES
    return isSmall || slot.take(LISTS) ? result : undefined
  })
  if (kept !== undefined) return kept
  // There was no memory for a large value, so the read is repeated when there is.
  await slot.untilGranted()
  return run()
}

/** HTTP sends its status first, so the pages are read once beforehand. An error can then name a key whose value is lost. */
async function checkPages(json: unknown): Promise<void> {
  if (json instanceof PagedList) for await (const page of json.encodedPages()) void page
  else for (const value of Object.values(json as object).filter(hasPagedList)) await checkPages(value)
}

class ResponseSlot {
  readonly #call: Call
  readonly #ofConnection: ConnectionSlots
  readonly #closed: Promise<void>
  #slots: Slots | undefined
  #granted: Promise<void> | undefined
  #resume = (): void => undefined

  constructor(call: Call, response: ServerResponse) {
    this.#call = call
    this.#ofConnection = ConnectionSlots.of(connectionOf(response.req))
    this.#closed = new Promise((resolve) => response.once('close', resolve))
    call.atEnd(() => void this.#closed.then(() => this.release()))
  }

  /** Returns false if the call has been queued. */
  take(pool: Pool): boolean {
    this.#granted = new Promise((resolve) => (this.#resume = resolve))
    this.#slots = this.#ofConnection.ofCaller(this.#call, pool)
    return this.#slots.take(this.#resume)
  }

  /** Rejects if the caller leaves first, or its deadline passes. */
  async untilGranted(): Promise<void> {
    await Promise.race([this.#granted, this.#closed])
    if (this.#call.isCanceled) throw CANCELED
  }

  release(): void {
    this.#slots?.release(this.#resume)
  }
}
