// Asks servers how they admit others, and brings certificates to those that are open: by HTTP, for
// they are asked before they are spoken with.
import type { Trust } from '@coppice/runtime'
import { ASK_MS, CliError, EXIT } from '@coppice/server/internal/base'
import { doorSchema, type DoorAnswer } from '@coppice/server/internal/security'
import type { z } from 'zod'
import { askHttp, type HttpAnswer } from '../base/ask-http.js'
import type { Reach } from '../base/http-route.js'

/** A busy server makes its key, too. */
const CHANGE_MS = 30_000
const FORBIDDEN = 403
const NO_PAGE = 426

/** `released`: a program that knows no certificates, so it is open; `silent`: it does not answer. */
export type DoorState = Pick<DoorAnswer, 'door' | 'ca'> | 'released' | 'silent'

/** `trust`: of a cluster that may be closed, where plain questions are refused and logged. */
export async function askDoor(address: string, trust?: Trust, reach?: Reach): Promise<DoorState> {
  const asked = { question: {}, withinMs: ASK_MS }
  const plainly = (): Promise<HttpAnswer> =>
    askHttp(address, '/door', { reach }, asked).catch(() => ({ status: 0, body: '' }))
  const { status, body } =
    trust === undefined ? await plainly() : await askHttp(address, '/door', { trust, reach }, asked).catch(plainly)
  // Whoever comes without TLS is not heard.
  if (status === FORBIDDEN) return { door: 'closed', ca: [] }
  if (status === NO_PAGE) return 'released'
  return status === 200 ? doorSchema.parse(JSON.parse(body)) : 'silent'
}

/** Whom a server admits; null: it does not answer. */
export async function doorAt(address: string, trust?: Trust, reach?: Reach): Promise<DoorAnswer['door'] | null> {
  const state = await askDoor(address, trust, reach)
  if (state === 'silent') return null
  return state === 'released' ? 'open' : state.door
}

/** Asks an open server. Throws a CliError with its words. */
export async function askOpen<T extends z.ZodType>(
  address: string,
  path: '/request' | '/certificate',
  question: object,
  answer: T,
): Promise<z.infer<T>> {
  const { status, body } = await askHttp(address, path, {}, { question, withinMs: CHANGE_MS }).catch((error: Error) => {
    throw new CliError(EXIT.error, `${address} does not answer: ${error.message}`)
  })
  const said = JSON.parse(body) as { error?: string }
  if (status !== 200) throw new CliError(EXIT.error, `${address}: ${said.error ?? status}`)
  return answer.parse(said)
}
