// One request over either version of HTTP, with Node's clients.
import { once } from 'node:events'
import { request as plainRequest, type IncomingHttpHeaders } from 'node:http'
import { connect, type ClientHttp2Session } from 'node:http2'
import { request as secureRequest } from 'node:https'
import { text } from 'node:stream/consumers'

export interface Question {
  readonly path: string
  /** Default: POST with a body, otherwise GET. */
  readonly method?: string
  readonly headers?: Readonly<Record<string, string | undefined>>
  readonly body?: string | undefined
}

export interface Answer {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: string
}

const methodOf = ({ method, body }: Question) => method ?? (body === undefined ? 'GET' : 'POST')

/** `tls` has the options of a TLS connection. Without it, the connection is plain. */
export async function overHttp1(address: string, question: Question, tls?: object): Promise<Answer> {
  const { path, headers, body } = question
  const options = { path, headers, method: methodOf(question), agent: false, servername: '', ...tls }
  const request = tls ? secureRequest(`https://${address}`, options) : plainRequest(`http://${address}`, options)
  const [response] = await once(request.end(body), 'response')
  return { status: response.statusCode, headers: response.headers, body: await text(response) }
}

export async function overHttp2(address: string, question: Question, tls?: object): Promise<Answer> {
  // The stream reports an error of its session too.
  const session = connect(`${tls ? 'https' : 'http'}://${address}`, { servername: '', ...tls }).on(
    'error',
    () => undefined,
  )
  return onSession(session, question).finally(() => session.destroy())
}

export async function onSession(session: ClientHttp2Session, question: Question): Promise<Answer> {
  const head = { ':path': question.path, ':method': methodOf(question), ...question.headers }
  const stream = session.request(head, { endStream: question.body === undefined })
  if (question.body !== undefined) stream.end(question.body)
  let body = ''
  stream.setEncoding('utf8').on('data', (part) => (body += part))
  const [[headers]] = await Promise.all([once(stream, 'response'), once(stream, 'end')])
  return { status: headers[':status'], headers, body }
}
