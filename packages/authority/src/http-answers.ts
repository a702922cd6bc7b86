// JSON over HTTP, with one handler per path and error messages for refusals.
import { readBody, type CertificateName } from '@coppice/runtime'
import { z } from 'zod'
import type { IncomingMessage, ServerResponse } from './node-types.js'

/** Longest request, bytes: a few certificates. */
const MAX_BODY = 100_000

/** Refuses a request with an HTTP status and a message. */
export class Refusal extends Error {
  readonly status: number
  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/** Handles the requests to one path. `peer` is the identity in the caller's certificate. */
export type Answer = (body: unknown, peer: CertificateName | undefined) => Promise<object>

/** Creates a handler that validates the request body against a schema. */
export function answering<T extends z.ZodType>(
  schema: T,
  answer: (asked: z.infer<T>, peer: CertificateName | undefined) => Promise<object>,
): Answer {
  return (body, peer) => {
    const asked = schema.safeParse(body)
    if (!asked.success) throw new Refusal(400, z.prettifyError(asked.error))
    return answer(asked.data, peer)
  }
}

/** Answers one request by its path. */
export async function answerHttp(
  answers: Readonly<Record<string, Answer>>,
  request: IncomingMessage,
  response: ServerResponse,
  peer: CertificateName | undefined,
): Promise<void> {
  let status = 200
  let said: object
  try {
    const answer = Object.hasOwn(answers, request.url ?? '') ? answers[request.url!]! : undefined
    if (answer === undefined) throw new Refusal(404, 'not found')
    if (request.method !== 'POST') throw new Refusal(405, 'only POST is allowed')
    said = await answer(await bodyOf(request), peer)
  } catch (error) {
    status = error instanceof Refusal ? error.status : 500
    said = { error: (error as Error).message }
  }
  response.writeHead(status, { 'content-type': 'application/json' }).end(`${JSON.stringify(said)}\n`)
}

async function bodyOf(request: IncomingMessage): Promise<unknown> {
  const text = await readBody(request, MAX_BODY)
  if (text === undefined) throw new Refusal(413, `the request exceeds the limit of ${MAX_BODY} bytes`)
  try {
    return JSON.parse(text)
  } catch {
    throw new Refusal(400, 'the request is not valid JSON')
  }
}
