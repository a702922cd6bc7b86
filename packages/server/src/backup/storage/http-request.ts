// One HTTP request to a service outside the cluster, through the proxy that HTTPS_PROXY, HTTP_PROXY and NO_PROXY select.
import { request as plainRequest, type Agent, type IncomingMessage } from 'node:http'
import { Agent as SecureAgent, request as secureRequest } from 'node:https'
import type { Socket } from 'node:net'
import { checkServerIdentity, type PeerCertificate } from 'node:tls'
import { whenAborted } from '@coppice/protocol'
import { HttpProxyAgent } from 'http-proxy-agent'
import { HttpsProxyAgent } from 'https-proxy-agent'
import { ExitError, EXIT } from '../../base/exit.js'

/** The timeout for each piece of a request's body, for the headers of the response, and for each read of its body. */
const TIMEOUT_MS = 120_000
const PIECE_BYTES = 64 * 1024

/** The value of the first of these environment variables that is not empty, without a line end after it. */
export const variable = (...names: string[]): string | undefined =>
  names.map((name) => process.env[name]?.trim()).find(Boolean)

/** Verifies the server's certificate for the requested host. For an IP address, the library would use "localhost". */
class TunnelAgent extends HttpsProxyAgent<string> {
  override connect(...[request, options]: Parameters<HttpsProxyAgent<string>['connect']>): Promise<Socket> {
    const check = (_name: string, certificate: PeerCertificate) => checkServerIdentity(options.host!, certificate)
    // The library leaves its socket open if a request ends before the proxy answers, which keeps the process alive.
    const abandoned = new AbortController()
    const destroy = request.destroy.bind(request)
    request.destroy = (error) => {
      if (request.socket === null) abandoned.abort()
      return destroy(error)
    }
    Object.assign(this.connectOpts, { signal: abandoned.signal })
    return super.connect(request, Object.assign(options, { checkServerIdentity: check, ca: this.connectOpts.ca }))
  }
}

/** The name in lower case wins, even if its value is empty. */
const proxyVariable = (name: string): string => (process.env[name] ?? process.env[name.toUpperCase()] ?? '').trim()

/** As in AWS's command line, an entry of NO_PROXY covers its domain and all subdomains, with or without a leading dot. */
function bypassesProxy({ hostname, port, protocol }: URL): boolean {
  const forms = [
    hostname,
    hostname.replaceAll(/[[\]]/g, ''),
    `${hostname}:${port || (protocol === 'https:' ? 443 : 80)}`,
  ]
  const covers = (entry: string, form: string): boolean =>
    entry.startsWith('*') ? form.endsWith(entry.slice(1)) : `.${form}`.endsWith(entry.replace(/^\.*/, '.'))
  const entries =
    proxyVariable('no_proxy')
      .toLowerCase()
      .match(/[^\s,]+/g) ?? []
  return entries.some((entry) => forms.some((form) => covers(entry, form)))
}

/** Undefined if `url` is reached directly. Throws a usage error for a proxy that cannot be used. */
export function proxyFor(url: URL): string | undefined {
  const name = `${url.protocol.slice(0, -1)}_proxy`
  const given = proxyVariable(name)
  if (given === '' || bypassesProxy(url)) return undefined
  // A percent sign that begins no escape is part of a password.
  const proxy = (given.includes('://') ? given : `http://${given}`).replaceAll(/%(?![\da-f]{2})/gi, '%25')
  // The value is not shown, because it may hold a password.
  if (!/^https?:\/\//i.test(proxy) || !URL.canParse(proxy))
    throw new ExitError(EXIT.usage, `${name.toUpperCase()} must be a URL that starts with http:// or https://`)
  return proxy
}

/** `ca` replaces the CAs that Node trusts. Returns undefined if Node's default agent will do. */
export function agentFor(url: URL, ca: string | undefined): Agent | undefined {
  const proxy = proxyFor(url)
  const isSecure = url.protocol === 'https:'
  if (proxy !== undefined) return isSecure ? new TunnelAgent(proxy, { ca }) : new HttpProxyAgent(proxy, { ca })
  return isSecure && ca !== undefined ? new SecureAgent({ ca }) : undefined
}

/** The proxy has refused to open a tunnel, so the request has not reached its server. */
export class TunnelRefused extends Error {
  readonly status: number
  constructor(status: number) {
    super(`the proxy answered with HTTP status ${status}; check HTTPS_PROXY and NO_PROXY`)
    this.status = status
  }
}

export interface HttpRequest {
  readonly method: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: Uint8Array | undefined
  readonly agent: Agent | undefined
  readonly signal: AbortSignal | undefined
}

/** Resolves when the headers of the response have arrived. Redirects are not followed. */
export function sendRequest(url: URL, { method, headers, body, agent, signal }: HttpRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const send = url.protocol === 'https:' ? secureRequest : plainRequest
    const length = body && { 'content-length': String(body.length) }
    const request = send(url, { method, headers: { ...headers, ...length }, agent })
    let isAnswered = false
    // A request that still waits for its proxy has no socket, and would not report that it was destroyed.
    const fail = (error: Error): void => {
      clearTimeout(timer)
      reject(error)
      request.destroy(error)
    }
    const timer = setTimeout(() => fail(new Error('the request has timed out')), TIMEOUT_MS)
    const stopListening = whenAborted(signal, () => fail(signal!.reason as Error))
    request.once('close', stopListening)
    let tunnelStatus = 200
    // A plain request needs no tunnel, so its event has no status.
    request.once('proxyConnect', ({ statusCode = 200 }: { statusCode?: number }) => (tunnelStatus = statusCode))
    request.on('error', fail).once('response', (response) => {
      if (tunnelStatus !== 200) return fail(new TunnelRefused(tunnelStatus))
      clearTimeout(timer)
      isAnswered = true
      resolve(response)
    })
    const write = (rest: Uint8Array | undefined): void => {
      if (request.destroyed) return
      if (isAnswered || rest === undefined || rest.length <= PIECE_BYTES) return void request.end(rest)
      timer.refresh()
      // A failed write is reported as an error of the request.
      request.write(rest.subarray(0, PIECE_BYTES), (error) => error ?? write(rest.subarray(PIECE_BYTES)))
    }
    // A proxy's agent generates the headers again while it connects, and would repeat them between two pieces.
    if ((body?.length ?? 0) > PIECE_BYTES) request.once('socket', () => write(body))
    else request.end(body)
  })
}

/** The body of a response. Time that the reader spends between two reads does not count towards the timeout. */
export async function* bodyOf(response: IncomingMessage): AsyncGenerator<Buffer, void, void> {
  const parts = (response as AsyncIterable<Buffer>)[Symbol.asyncIterator]()
  try {
    for (;;) {
      const timer = setTimeout(() => response.destroy(new Error('the download has stalled')), TIMEOUT_MS)
      const next = await parts.next().finally(() => clearTimeout(timer))
      if (next.done === true) return
      yield next.value
    }
  } finally {
    response.destroy()
  }
}
