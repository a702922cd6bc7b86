// Signs requests to one S3 bucket, and repeats those that fail for a reason that S3 documents as temporary.
import { createHash } from 'node:crypto'
import type { Agent, IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { AwsV4Signer } from 'aws4fetch'
import { ExitError, EXIT } from '../../base/exit.js'
import { AwsSettings } from './aws-settings.js'
import { agentFor, bodyOf, proxyFor, sendRequest, TunnelRefused, variable } from './http-request.js'
import { amazonHost, CredentialSource } from './s3-credentials.js'

const ATTEMPTS = 5
const FIRST_RETRY_MS = 250
const TRANSIENT_STATUSES = new Set([408, 429, 500, 502, 503, 504])
const EXPIRED_CODES = new Set(['ExpiredToken', 'TokenRefreshRequired'])
/** The errors that are worth another attempt although their status does not say so. */
const TRANSIENT_CODES = new Set([
  ...['RequestTimeout', 'RequestTimeTooSkewed', 'InternalError', 'SlowDown', 'ServiceUnavailable', 'OperationAborted'],
  ...['BadDigest', 'IncompleteBody', 'XAmzContentSHA256Mismatch', ...EXPIRED_CODES],
])

export interface S3Request {
  readonly method: string
  readonly key?: string
  readonly query?: Readonly<Record<string, string>>
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: Uint8Array
  readonly signal?: AbortSignal | undefined
  /** The root element of the response, and a pattern that the response matches once it has all that is needed. */
  readonly result?: readonly [root: string, isComplete: RegExp]
}

/** A failed request. `code` is S3's error code, or '' if there is none. */
export class S3Error extends ExitError {
  readonly code: string
  readonly isTransient: boolean

  constructor(exitCode: number, message: string, code: string, isTransient: boolean) {
    super(exitCode, message)
    this.code = code
    this.isTransient = isTransient
  }
}

/** Waits before the attempt after number `attempt`. Throws `error` if that is permanent or no attempt is left. */
export async function backOff(error: unknown, attempt: number, signal?: AbortSignal): Promise<void> {
  signal?.throwIfAborted()
  if (!(error instanceof S3Error && error.isTransient) || attempt >= ATTEMPTS) throw error
  // The jitter keeps hosts that were throttled together from returning together.
  await sleep(FIRST_RETRY_MS * 2 ** (attempt - 1) * (0.5 + Math.random() / 2), undefined, { signal })
}

export class S3Client {
  /** Names the object or prefix in errors. */
  readonly #name: string
  readonly #bucketUrl: URL
  readonly #agent: Agent | undefined
  readonly #region: string
  readonly #credentials: CredentialSource
  /** How far the server's clock is ahead, in ms. S3 refuses a signature whose time is 15 minutes off. */
  #clockOffsetMs = 0

  private constructor(
    name: string,
    bucketUrl: URL,
    ca: string | undefined,
    region: string,
    credentials: CredentialSource,
  ) {
    this.#agent = agentFor(bucketUrl, ca)
    this.#name = name
    this.#bucketUrl = bucketUrl
    this.#region = region
    this.#credentials = credentials
  }

  /** Sends no request. Throws a usage error if the environment is incomplete. */
  static async open(name: string, bucket: string): Promise<S3Client> {
    const settings = new AwsSettings()
    const given = settings.region
    const region = given ?? 'us-east-1'
    const credentials = await CredentialSource.open(settings, region)
    const endpoint = settings.endpointOf('s3')
    if (endpoint === undefined && given === undefined)
      throw new ExitError(EXIT.usage, `${name} requires AWS_REGION (Amazon S3) or AWS_ENDPOINT_URL in the environment`)
    if (endpoint !== undefined && !(/^https?:\/\//.test(endpoint) && URL.canParse(endpoint)))
      throw new ExitError(EXIT.usage, 'AWS_ENDPOINT_URL must be a URL that starts with https:// or http://')
    if (!/^[\w.-]+$/.test(region)) throw new ExitError(EXIT.usage, `AWS_REGION is not the name of a region: ${region}`)
    const style = variable('COPPICE_S3_ADDRESSING_STYLE') ?? settings.profile.get('s3.addressing_style') ?? 'path'
    if (!['path', 'virtual', 'auto'].includes(style))
      throw new ExitError(EXIT.usage, `COPPICE_S3_ADDRESSING_STYLE must be path, virtual or auto, not ${style}`)
    const isVirtual = style === 'virtual' || (style === 'auto' && endpoint === undefined)
    const bucketUrl = urlOfBucket(new URL(endpoint ?? `https://${amazonHost('s3', region)}`), bucket, isVirtual)
    return new S3Client(name, bucketUrl, settings.readCaBundle(), region, credentials)
  }

  /** Sends a request with a small response, as often as necessary. */
  async call(request: S3Request): Promise<{ readonly xml: string; readonly headers: IncomingHttpHeaders }> {
    for (let attempt = 1; ; attempt++) {
      try {
        const response = await this.send(request)
        const xml = await text(this.read(response))
        this.#checkBody(request, response, xml)
        return { xml, headers: response.headers }
      } catch (error) {
        await backOff(error, attempt, request.signal)
      }
    }
  }

  /** S3 sends status 200 before it knows the result, and may then report a failure or end the response early. */
  #checkBody({ result }: S3Request, response: IncomingMessage, xml: string): void {
    const body = xml.replace(/^\s*(<\?xml[^>]*>\s*)?/, '')
    const root = /^<(\w+)[\s/>]/.exec(body)?.[1]
    if (root === 'Error' && body.includes('</Code>')) throw this.#refusal(response, xml)
    if (root !== 'Error' && (result === undefined || result[1].test(body))) return
    // Any other page, such as that of a proxy, must not count as a result.
    const isCutShort = root === 'Error' || root === result?.[0] || /^(<[^>]*)?$/.test(body)
    const problem = isCutShort ? 'has ended without a result' : 'is not that of an S3 server; check AWS_ENDPOINT_URL'
    throw new S3Error(EXIT.error, `${this.#name}: the response ${problem}`, '', isCutShort)
  }

  /** Sends a request once. Resolves with a successful response, whose body the caller must `read`. */
  async send({ method, key, query = {}, headers, body, signal }: S3Request): Promise<IncomingMessage> {
    const path = key === undefined ? '' : `/${key.split('/').map(encodeURIComponent).join('/')}`
    const search = Object.entries(query).map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
    const digest = (algorithm: string): Buffer =>
      createHash(algorithm)
        .update(body ?? '')
        .digest()
    const { accessKeyId, secretAccessKey, sessionToken } = await this.#credentials.get(this.#clockOffsetMs)
    const signed = await new AwsV4Signer({
      ...{ method, service: 's3', region: this.#region, accessKeyId, secretAccessKey },
      ...(sessionToken === undefined ? {} : { sessionToken }),
      url: `${this.#bucketUrl.href.replace(/\/$/, '')}${path}${search.length === 0 ? '' : '?'}${search.join('&')}`,
      datetime: new Date(Date.now() + this.#clockOffsetMs).toISOString().replace(/[:-]|\.\d{3}/g, ''),
      headers: {
        ...headers,
        'x-amz-content-sha256': digest('sha256').toString('hex'),
        // A bucket with Object Lock accepts data only with this checksum.
        ...(method === 'PUT' ? { 'content-md5': digest('md5').toString('base64') } : {}),
      },
    }).sign()
    const request = { method, headers: Object.fromEntries(signed.headers), body, agent: this.#agent, signal }
    const response = await sendRequest(signed.url, request).catch((error: Error) => this.#throwUnreachable(error))
    if (response.statusCode! >= 200 && response.statusCode! < 300) return response
    throw this.#refusal(response, await text(this.read(response)))
  }

  async *read(response: IncomingMessage): AsyncGenerator<Buffer, void, void> {
    try {
      yield* bodyOf(response)
    } catch (error) {
      this.#throwUnreachable(error as Error)
    }
  }

  /** Describes an error response, and corrects what the next attempt can do better. */
  #refusal({ statusCode: status, headers }: IncomingMessage, xml: string): S3Error {
    const [code = ''] = valuesOf('Code', xml)
    if (EXPIRED_CODES.has(code)) this.#credentials.invalidate()
    if (code === 'RequestTimeTooSkewed') this.#clockOffsetMs = Date.parse(headers.date ?? '') - Date.now() || 0
    const detail = [...valuesOf('Code', xml), ...valuesOf('Message', xml)].join(': ') || `HTTP status ${status}`
    const region = headers['x-amz-bucket-region'] ?? this.#region
    const advice = region === this.#region ? '' : ` (the bucket is in another region: set AWS_REGION=${String(region)})`
    const isDenied = status === 401 || status === 403 || EXPIRED_CODES.has(code)
    const exitCode = status === 404 ? EXIT.notFound : isDenied ? EXIT.auth : EXIT.error
    const isTransient = TRANSIENT_STATUSES.has(status!) || TRANSIENT_CODES.has(code)
    return new S3Error(exitCode, `${this.#name}: ${detail}${advice}`, code, isTransient)
  }

  #throwUnreachable(error: NodeJS.ErrnoException): never {
    const { message, code } = error
    const route = proxyFor(this.#bucketUrl) === undefined ? '' : ' through the proxy'
    const problem = `the connection to ${this.#bucketUrl.host}${route} failed: ${message || code}`
    const isUntrusted = /SELF_SIGNED|^UNABLE_TO_(GET_ISSUER|VERIFY)/.test(code ?? '')
    const advice = isUntrusted ? ' (set AWS_CA_BUNDLE to a file with its CA)' : ''
    const isTransient = error instanceof TunnelRefused ? TRANSIENT_STATUSES.has(error.status) : !isUntrusted
    throw new S3Error(EXIT.error, `${this.#name}: ${problem}${advice}`, '', isTransient)
  }
}

/** A bucket stays in the path if it cannot be part of the host name. A wildcard certificate covers no name with a dot. */
function urlOfBucket({ protocol, host, hostname, pathname }: URL, bucket: string, isVirtual: boolean): URL {
  const path = pathname.replace(/\/+$/, '')
  const isName = isIP(hostname) === 0 && !hostname.startsWith('[')
  const fits = (protocol === 'https:' ? /^[a-z\d-]+$/ : /^[a-z\d.-]+$/).test(bucket)
  return new URL(
    isVirtual && isName && fits ? `${protocol}//${bucket}.${host}${path}` : `${protocol}//${host}${path}/${bucket}`,
  )
}

const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }

/** The text of every element with this name. The elements that are read here have no attributes and no children. */
export function valuesOf(element: string, xml: string): string[] {
  return [...xml.matchAll(new RegExp(`<${element}>([^<]*)</${element}>`, 'g'))].map(([, text]) =>
    text!.replaceAll(/&(#?)(\w+);/g, (entity, isNumeric: string, name: string) =>
      isNumeric === '' ? (ENTITIES[name] ?? entity) : String.fromCodePoint(Number(name.replace(/^x/, '0x'))),
    ),
  )
}
