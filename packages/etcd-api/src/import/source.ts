// A minimal gRPC client for the etcd cluster that an import reads from.
import { once } from 'node:events'
import { connect, type ClientHttp2Session, type IncomingHttpHeaders } from 'node:http2'
import { CoppiceError } from '@coppice/protocol'
import { Code, EtcdError, hasCode } from '../errors.ts'
import { encodeFrame, FrameReader } from '../grpc/frames.ts'
import { AuthenticateRequest, AuthenticateResponse } from '../schema/auth.ts'
import { RangeRequest, RangeResponse } from '../schema/kv.ts'
import { decodeResponse, type Message } from '../schema/message.ts'
import type { EtcdSource } from './types.ts'

const CONNECT_TIMEOUT_MS = 5_000
/** A call fails after this many ms without a byte from etcd. */
const CALL_TIMEOUT_MS = 60_000
/** The most logins for one call. */
const MAX_LOGINS = 3

export class SourceClient {
  readonly #session: ClientHttp2Session
  readonly #source: EtcdSource
  /** The token of the newest login. */
  #token: Promise<string> | undefined

  /** `source` has the one endpoint of `session`. */
  private constructor(session: ClientHttp2Session, source: EtcdSource) {
    this.#session = session
    this.#source = source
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
        const client = new SourceClient(session, { endpoints: [endpoint], tls, user })
        if (user !== undefined) await (client.#token = client.logIn(user))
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

  /** Returns the user's token. */
  async logIn(user: { readonly name: string; readonly password: string }): Promise<string> {
    return (await this.#send('Auth/Authenticate', AuthenticateRequest, AuthenticateResponse, user)).token
  }

  /** Whether etcd refuses a connection without the client certificate of this one. */
  async requiresCertificate(): Promise<boolean> {
    const { endpoints, tls } = this.#source
    if (tls?.cert === undefined) return false
    const without = await SourceClient.connect({ endpoints, tls: { ca: tls.ca } }).catch(() => undefined)
    without?.close()
    return without === undefined
  }

  /** Whether etcd refuses to show its keys to a client with neither this one's password nor its certificate. */
  async isProtected(): Promise<boolean> {
    const { endpoints, tls, user } = this.#source
    // etcd accepts a login only while it requires one.
    if (user !== undefined) return true
    if (tls?.cert === undefined) return false
    const anonymous = await SourceClient.connect({ endpoints, tls: { ca: tls.ca } }).catch(() => undefined)
    const firstKey = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), limit: 1 }
    const answer = await anonymous?.call('KV/Range', RangeRequest, RangeResponse, firstKey).catch(() => undefined)
    anonymous?.close()
    return answer === undefined
  }

  /** Makes a unary call of a method in the package etcdserverpb. Logs in again if the token has expired. */
  async call<Out, In>(
    method: string,
    request: Message<unknown, Out>,
    response: Message<In, never>,
    fields: Out,
  ): Promise<In> {
    const { user } = this.#source
    for (let logins = 0; ; logins++) {
      const used = this.#token
      try {
        return await this.#send(method, request, response, fields, await used)
      } catch (error) {
        if (user === undefined || logins === MAX_LOGINS || !needsNewToken(error)) throw error
        if (this.#token === used) this.#token = this.logIn(user)
      }
    }
  }

  async #send<Out, In>(
    method: string,
    request: Message<unknown, Out>,
    response: Message<In, never>,
    fields: Out,
    token?: string,
  ): Promise<In> {
    const headers = {
      ':method': 'POST',
      ':path': `/etcdserverpb.${method}`,
      'content-type': 'application/grpc',
      te: 'trailers',
    }
    const stream = this.#session.request({ ...headers, token })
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

/** A JWT also becomes invalid when any user or role changes. etcd reports that with a message, and no code of its own. */
function needsNewToken(error: unknown): boolean {
  return hasCode(error, Code.UNAUTHENTICATED) || /revision (of auth store|in header) is old/.test(String(error))
}
