// The connections of the AWS SDK. The SDK knows no proxies, so each request gets the agent that HTTPS_PROXY, HTTP_PROXY
// and NO_PROXY select for its host.
import { globalAgent, type Agent } from 'node:http'
import { Agent as SecureAgent, globalAgent as globalSecureAgent } from 'node:https'
import type { Socket } from 'node:net'
import { checkServerIdentity, type PeerCertificate } from 'node:tls'
import type { NodeHttpHandler } from '@smithy/node-http-handler'
import type { HttpsProxyAgent } from 'https-proxy-agent'
import { ExitError, EXIT } from '../../base/exit.ts'
import { aws } from './aws-sdk.ts'

/**
 * A request handler for the SDK's clients. `ca` replaces the CAs that Node trusts. `timeoutMs` limits the time to
 * connect and the time without any traffic, so a slow transfer may take as long as it needs.
 */
export function requestHandler(ca: string | undefined, timeoutMs: number): Pick<NodeHttpHandler, 'handle'> {
  return {
    async handle(request, options) {
      const url = new URL(`${request.protocol}//${request.hostname}:${request.port ?? ''}`)
      const proxy = proxyFor(url)
      const agent = agentFor(url, proxy, ca)
      const timeouts = { connectionTimeout: timeoutMs, socketTimeout: timeoutMs }
      try {
        return await new aws.NodeHttpHandler({ ...timeouts, httpAgent: agent, httpsAgent: agent }).handle(
          request,
          options,
        )
      } catch (error) {
        // The SDK decides by the error's other fields whether it repeats the request.
        const { message, code = '' } = error as NodeJS.ErrnoException
        const route = proxy === undefined ? '' : ' through the proxy'
        const isUntrusted = /SELF_SIGNED|^UNABLE_TO_(GET_ISSUER|VERIFY)/.test(code)
        const advice = isUntrusted ? ' (set AWS_CA_BUNDLE to a file with its CA)' : ''
        throw Object.assign(error as Error, {
          message: `the connection to ${url.host}${route} failed: ${message || code}${advice}`,
        })
      }
    },
  }
}

function agentFor({ protocol }: URL, proxy: string | undefined, ca: string | undefined): Agent {
  if (protocol !== 'https:') return proxy === undefined ? globalAgent : new aws.HttpProxyAgent(proxy, { ca })
  if (proxy !== undefined) return new TunnelAgent(proxy, { ca })
  return ca === undefined ? globalSecureAgent : new SecureAgent({ ca })
}

/** The proxy has refused to open a tunnel, so the request has not reached its server. */
export class TunnelRefused extends Error {
  readonly status: number
  constructor(status: number) {
    super(`the proxy answered with HTTP status ${status}; check HTTPS_PROXY and NO_PROXY`)
    this.status = status
  }
}

/** Verifies the server's certificate for the requested host. For an IP address, the library would use "localhost". */
class TunnelAgent extends aws.HttpsProxyAgent<string> {
  override async connect(...[request, options]: Parameters<HttpsProxyAgent<string>['connect']>): Promise<Socket> {
    const check = (_name: string, certificate: PeerCertificate) => checkServerIdentity(options.host!, certificate)
    // The library leaves its socket open if a request ends before the proxy answers, which keeps the process alive.
    const abandoned = new AbortController()
    const destroy = request.destroy.bind(request)
    request.destroy = (error) => {
      if (request.socket === null) abandoned.abort()
      return destroy(error)
    }
    Object.assign(this.connectOpts, { signal: abandoned.signal })
    // The library would pass the proxy's refusal on as the response of the server.
    let status = 0
    request.once('proxyConnect', ({ statusCode }: { statusCode: number }) => (status = statusCode))
    const secured = Object.assign(options, { checkServerIdentity: check, ca: this.connectOpts.ca })
    const socket = await super.connect(request, secured)
    if (status !== 200) throw new TunnelRefused(status)
    return socket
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
