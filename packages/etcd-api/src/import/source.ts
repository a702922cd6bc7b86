// A minimal gRPC client for the etcd cluster that an import reads from.
import { once } from 'node:events'
import { connect, type ClientHttp2Session, type IncomingHttpHeaders } from 'node:http2'
import { CoppiceError } from '@coppice/protocol'
import { Code, EtcdError } from '../errors.js'
import { encodeFrame, FrameReader } from '../grpc/frames.js'
import { AuthenticateRequest, AuthenticateResponse } from '../schema/auth.js'
import { decodeResponse, type Message } from '../schema/message.js'
import type { EtcdSource } from './types.js'

const CONNECT_TIMEOUT_MS = 5_000
/** A call fails after this many ms without a byte from etcd. */
const CALL_TIMEOUT_MS = 60_000

export class SourceClient {
  readonly #session: ClientHttp2Session
  #token: string | undefined

  private constructor(session: ClientHttp2Session) {
    this.#session = session
  }

  static async connect({ endpoints, tls, user }: EtcdSource): Promise<SourceClient> {
    const failures: string[] = []
    for (const endpoint of endpoints) {
      const session = connect(`${tls === undefined ? 'http' : 'https'}://${endpoint}`, {
        ...tls,
        maxSessionMemory: 256,
      })
      // Errors of the HTTP/2 session can be ignored here, because each call on the session fails too and reports the
      // error.
      session.on('error', () => undefined)
      try {
        await once(session, 'remoteSettings', { signal: AbortSignal.timeout(CONNECT_TIMEOUT_MS) })
        const client = new SourceClient(session)
        if (user !== undefined)
          client.#token = (
            await client.call('Auth/Authenticate', AuthenticateRequest, AuthenticateResponse, user)
          ).token
        return client
      } catch (error) {
        session.destroy()
        const { name, message } = error as Error
        failures.push(`${endpoint}: ${name === 'AbortError' ? 'it does not answer gRPC; does it need TLS?' : message}`)
      }
    }
    const message = `cannot connect to etcd at ${failures.join('; ')}`
    throw new CoppiceError(message, { code: 'UNAVAILABLE', outcome: 'not-applied' })
  }

  /** Makes a unary call of a method in the package etcdserverpb. */
  async call<Out, In>(
    method: string,
    request: Message<unknown, Out>,
    response: Message<In, never>,
    fields: Out,
  ): Promise<In> {
    const headers = {
      ':method': 'POST',
      ':path': `/etcdserverpb.${method}`,
      'content-type': 'application/grpc',
      te: 'trailers',
    }
    const stream = this.#session.request({ ...headers, token: this.#token })
    stream.setTimeout(CALL_TIMEOUT_MS, () => stream.destroy(new Error(`etcd has stopped answering ${method}`)))
    const status: IncomingHttpHeaders = {}
    for (const event of ['response', 'trailers']) stream.on(event, (received) => Object.assign(status, received))
    stream.end(encodeFrame(request, fields))
    const body = Buffer.concat((await stream.toArray()) as Buffer[])
    const code = Number(status['grpc-status'] ?? Code.UNAVAILABLE)
    const [message] = code === 0 ? new FrameReader(Infinity).push(body) : []
    if (message instanceof Uint8Array) return decodeResponse(response, message)
    const reason = decodeURIComponent(String(status['grpc-message'] ?? 'the connection ended without a response'))
    throw new EtcdError(code, `etcd failed ${method}: ${reason}`)
  }

  close(): void {
    this.#session.destroy()
  }
}
