// Reads and checks the JSON body of a request to a route that accepts no tokens.
import { describeIssues } from '@coppice/protocol/internal/routes'
import { showsServerCertificate } from '../server/caller.ts'
import { readBody } from './body.ts'
import { jsonShapeProblem } from './json-shape.ts'
import { HttpError, type Exchange } from './router.ts'

/** The largest request of a server, in bytes. The limit is large enough for a few certificates. */
const MAX_BYTES = 100_000
/** The same for a caller without a server's certificate, such as a host that asks to join. */
const MAX_ANONYMOUS_BYTES = 16_000
const MAX_SHAPE = { depth: 32, tokens: 10_000 }

interface Schema<T> {
  safeParse(
    value: unknown,
  ): { success: true; data: T } | { success: false; error: { issues: Parameters<typeof describeIssues>[0] } }
}

/** Rejects with an HttpError if the body is too large, or does not fit the schema. */
export async function questionOf<T>(
  { request, asker }: Exchange,
  schema: Schema<T>,
  maxOfServer = MAX_BYTES,
): Promise<T> {
  const maxBytes = showsServerCertificate(asker) ? maxOfServer : MAX_ANONYMOUS_BYTES
  const text = await readBody(request, maxBytes)
  if (text === undefined) throw new HttpError(413, `the request exceeds the limit of ${maxBytes} bytes`)
  const problem = jsonShapeProblem(text, MAX_SHAPE)
  if (problem !== undefined) throw new HttpError(400, `the request ${problem}`)
  const parsed = schema.safeParse(jsonIn(text))
  if (!parsed.success) throw new HttpError(400, `invalid request: ${describeIssues(parsed.error.issues)}`)
  return parsed.data
}

function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    throw new HttpError(400, 'the request is not valid JSON')
  }
}
