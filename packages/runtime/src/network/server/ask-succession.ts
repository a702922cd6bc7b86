// The client side of `POST /succession` (PROTOCOL P8). It also reaches a server with which this one shares no CA any more.
import type { SuccessionMessage } from '@coppice/protocol'
import { clusterIdReply, type ReplyOf } from '@coppice/protocol/internal/routes'
import { askHttp, NO_ROUTE, ReplyError, type Connect } from '../http/client.ts'
import { NotProved } from '../tls/proof.ts'
import { unverifiedConnect } from '../websocket/secure-dial.ts'
import { askRoute, replyIn } from '../http/ask-route.ts'
import { monotonicMs } from '../../process/time/timers.ts'

/** Enough for dozens of notices of a cluster with the maximum number of groups. */
export const MAX_SUCCESSION_BYTES = 4 * 1024 * 1024
const FORBIDDEN = 403

export interface SuccessionAnswer extends ReplyOf<'/succession'> {
  /** Whether the answer came through `connect`. Otherwise only its signed parts can be believed. */
  readonly isAuthentic: boolean
}

/**
 * Returns undefined if the server is down or is not a Coppice server. One that lacks the route only tells its cluster id.
 */
export async function askSuccession(
  address: string,
  question: SuccessionMessage,
  connect: Connect,
  withinMs: number,
): Promise<SuccessionAnswer | undefined> {
  const deadline = monotonicMs() + withinMs
  const limits = () => ({ withinMs: Math.max(0, Math.round(deadline - monotonicMs())), maxBytes: MAX_SUCCESSION_BYTES })
  const ask = async (over: Connect): Promise<SuccessionAnswer> => ({
    ...(await askRoute(address, '/succession', over, { question, ...limits() })),
    isAuthentic: true,
  })
  const askOtherwise = async (error: unknown): Promise<SuccessionAnswer> => {
    const status = error instanceof ReplyError ? error.status : undefined
    if (error instanceof NotProved || status === FORBIDDEN)
      return { ...(await ask(unverifiedConnect)), isAuthentic: false }
    if (status !== NO_ROUTE) throw error
    // A cluster that is being replaced may run any release, so nothing but the id is expected of this reply.
    const answer = await askHttp(address, '/process', connect, limits())
    return { clusterId: replyIn(answer, '/process', clusterIdReply).clusterId, notices: [], isAuthentic: true }
  }
  // Whatever else is at the address, it is no evidence about a successor.
  return ask(connect)
    .catch(askOtherwise)
    .catch(() => undefined)
}
