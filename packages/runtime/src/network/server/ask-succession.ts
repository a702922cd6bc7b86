// The client side of `POST /succession` (PROTOCOL P8). It also reaches a server with which this one shares no CA any more.
import { successionMessageSchema, type SuccessionMessage } from '@coppice/protocol'
import { readBody } from '../http/body.js'
import { openHttp, type Connect } from '../http/client.js'
import { NotProved } from '../tls/proof.js'
import { unverifiedConnect } from '../websocket/secure-dial.js'

export const SUCCESSION_PATH = '/succession'
/** Enough for dozens of notices of a cluster with the maximum number of groups. */
export const MAX_SUCCESSION_BYTES = 4 * 1024 * 1024
const FORBIDDEN = 403
/** The status with which a server answers a path that it does not know. */
const NO_ROUTE = 426

/** @internal */
export interface SuccessionAnswer extends SuccessionMessage {
  /** Whether the answer came through `connect`. Otherwise only its signed parts can be believed. */
  readonly isAuthentic: boolean
}

/**
 * Returns undefined if the server is down or is not a Coppice server. One that lacks the route only tells its cluster id.
 * @internal
 */
export async function askSuccession(
  address: string,
  question: SuccessionMessage,
  connect: Connect,
  withinMs: number,
): Promise<SuccessionAnswer | undefined> {
  const signal = AbortSignal.timeout(withinMs)
  const ask = async (over: Connect, path: string): Promise<{ status: number | undefined; body: string }> => {
    const response = await openHttp(address, path, over, signal, path === SUCCESSION_PATH ? { question } : {})
    return { status: response.statusCode, body: (await readBody(response, MAX_SUCCESSION_BYTES)) ?? '' }
  }
  try {
    let answer = await ask(connect, SUCCESSION_PATH).catch((error: unknown) => {
      if (error instanceof NotProved) return { status: FORBIDDEN, body: '' }
      throw error
    })
    const isAuthentic = answer.status !== FORBIDDEN
    if (!isAuthentic) answer = await ask(unverifiedConnect, SUCCESSION_PATH)
    else if (answer.status === NO_ROUTE) answer = await ask(connect, '/process')
    return { ...successionMessageSchema.parse({ notices: [], ...JSON.parse(answer.body) }), isAuthentic }
  } catch {
    // Whatever is at the address, it is no evidence about a successor.
    return undefined
  }
}
