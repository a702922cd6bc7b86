// The few S3 operations that backups need. Endpoint and credentials come from the standard AWS environment variables
// and from nowhere else: no profile file is read, and no instance metadata service is contacted.
import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { AwsClient } from 'aws4fetch'
import { ExitError, EXIT } from '../base/exit.js'
import { inParts } from './parts.js'

/**
 * The size of each part of an upload. S3 allows 10,000 parts, so an object can have 78 GiB. The size is fixed, because
 * some servers require parts of equal size.
 */
const PART_BYTES = 8 * 1024 * 1024
const ATTEMPTS = 4
const FIRST_RETRY_MS = 250
/** The timeout for the headers of a response, and for each read of a download. */
const TIMEOUT_MS = 120_000
const ABORT_TIMEOUT_MS = 5_000

interface Request {
  readonly method: string
  readonly key?: string
  readonly query?: Readonly<Record<string, string>>
  readonly body?: Uint8Array | string
  readonly signal?: AbortSignal | undefined
}

/** A bucket, and a key or a key prefix in it. */
export class S3Location {
  readonly key: string
  readonly #url: string
  readonly #bucketUrl: string
  readonly #client: AwsClient

  /** `url` is s3://BUCKET/KEY. Throws a usage error if the URL or the environment is incomplete. */
  constructor(url: string, env = process.env) {
    const [, bucket, key = ''] = /^s3:\/\/([\w.-]+)(?:\/(.*))?$/s.exec(url) ?? []
    if (bucket === undefined || key.split('/').some((part) => part === '.' || part === '..'))
      throw new ExitError(EXIT.usage, `${url} is not a valid S3 location: write s3://BUCKET/KEY`)
    const variable = (...names: string[]): string | undefined => names.map((name) => env[name]).find(Boolean)
    const accessKeyId = variable('AWS_ACCESS_KEY_ID')
    const secretAccessKey = variable('AWS_SECRET_ACCESS_KEY')
    if (accessKeyId === undefined || secretAccessKey === undefined)
      throw new ExitError(EXIT.usage, `${url} requires AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment`)
    const region = variable('AWS_REGION', 'AWS_DEFAULT_REGION')
    const endpoint = variable('AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL')
    if (endpoint === undefined && region === undefined)
      throw new ExitError(EXIT.usage, `${url} requires AWS_REGION (Amazon S3) or AWS_ENDPOINT_URL in the environment`)
    if (endpoint !== undefined && !(/^https?:\/\//.test(endpoint) && URL.canParse(endpoint)))
      throw new ExitError(EXIT.usage, 'AWS_ENDPOINT_URL must be a URL that starts with https:// or http://')
    const sessionToken = variable('AWS_SESSION_TOKEN')
    this.key = key
    this.#url = url
    this.#bucketUrl = `${(endpoint ?? `https://s3.${region!}.amazonaws.com`).replace(/\/+$/, '')}/${bucket}`
    this.#client = new AwsClient({
      accessKeyId,
      secretAccessKey,
      service: 's3',
      region: region ?? 'us-east-1',
      ...(sessionToken === undefined ? {} : { sessionToken }),
    })
  }

  /** Stores the object. It appears only when it is complete, and a failed upload is aborted. */
  async put(source: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void> {
    const { key } = this
    const started = await this.#text({ method: 'POST', key, query: { uploads: '' }, signal })
    const [uploadId = ''] = valuesOf('UploadId', started)
    try {
      const parts: string[] = []
      for await (const body of inParts(source, PART_BYTES)) {
        const partNumber = String(parts.length + 1)
        const response = await this.#send({ method: 'PUT', key, query: { partNumber, uploadId }, body, signal })
        await response.body?.cancel()
        parts.push(`<Part><PartNumber>${partNumber}</PartNumber><ETag>${response.headers.get('etag')}</ETag></Part>`)
      }
      const body = `<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`
      const result = await this.#text({ method: 'POST', key, query: { uploadId }, body, signal })
      // S3 can report a failure of this request in the body of a response with status 200.
      if (!result.includes('<CompleteMultipartUploadResult')) throw this.#failure(200, result)
    } catch (error) {
      // The first error is the one to report. If the abort fails too, the next scheduled backup removes the parts.
      await this.abort(key, uploadId, AbortSignal.timeout(ABORT_TIMEOUT_MS)).catch(() => undefined)
      throw error
    }
  }

  async *get(): AsyncGenerator<Uint8Array, void, void> {
    const stalled = new AbortController()
    const response = await this.#send({ method: 'GET', key: this.key, signal: stalled.signal })
    const reader = (response.body as ReadableStream<Uint8Array>).getReader()
    try {
      for (;;) {
        const timer = setTimeout(() => stalled.abort(new Error('the download has stalled')), TIMEOUT_MS)
        const { done, value } = await reader.read().finally(() => clearTimeout(timer))
        if (done) return
        yield value
      }
    } catch (error) {
      throw this.#unreachable(error)
    } finally {
      stalled.abort()
    }
  }

  async delete(): Promise<void> {
    await this.#text({ method: 'DELETE', key: this.key })
  }

  /** All keys that start with this location's key. */
  async list(): Promise<string[]> {
    const keys: string[] = []
    let next: string | undefined
    do {
      const query = {
        'list-type': '2',
        prefix: this.key,
        ...(next === undefined ? {} : { 'continuation-token': next }),
      }
      const page = await this.#text({ method: 'GET', query })
      keys.push(...valuesOf('Key', page))
      next = valuesOf('IsTruncated', page)[0] === 'true' ? valuesOf('NextContinuationToken', page)[0] : undefined
    } while (next !== undefined)
    return keys
  }

  /** Up to 1,000 incomplete uploads of keys that start with this location's key. */
  async uploads(): Promise<{ key: string; uploadId: string }[]> {
    const page = await this.#text({ method: 'GET', query: { uploads: '', prefix: this.key } })
    return [...page.matchAll(/<Upload>.*?<\/Upload>/gs)].map(([upload]) => ({
      key: valuesOf('Key', upload)[0]!,
      uploadId: valuesOf('UploadId', upload)[0]!,
    }))
  }

  async abort(key: string, uploadId: string, signal?: AbortSignal): Promise<void> {
    await this.#text({ method: 'DELETE', key, query: { uploadId }, signal })
  }

  async #text(request: Request): Promise<string> {
    const signal = AbortSignal.any([AbortSignal.timeout(ATTEMPTS * TIMEOUT_MS), request.signal ?? []].flat())
    const response = await this.#send({ ...request, signal })
    return response.text().catch((error: unknown) => Promise.reject(this.#unreachable(error)))
  }

  /** Retries network errors, throttling and server errors. */
  async #send(request: Request): Promise<Response> {
    for (let attempt = 1; ; attempt++) {
      const response = await this.#sendOnce(request).catch((error: unknown) => this.#unreachable(error))
      request.signal?.throwIfAborted()
      if (response instanceof Response && response.ok) return response
      const isTransient = !(response instanceof Response) || response.status >= 500 || response.status === 429
      const failure = response instanceof Response ? this.#failure(response.status, await response.text()) : response
      if (!isTransient || attempt === ATTEMPTS) throw failure
      await sleep(FIRST_RETRY_MS * 2 ** (attempt - 1), undefined, { signal: request.signal })
    }
  }

  async #sendOnce({ method, key, query = {}, body, signal }: Request): Promise<Response> {
    const path = key === undefined ? '' : `/${key.split('/').map(encodeURIComponent).join('/')}`
    const search = Object.entries(query).map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
    // Sign a digest of the body, so that the server rejects a part that was corrupted in transit.
    const digest = createHash('sha256')
      .update(body ?? '')
      .digest('hex')
    const init = { method, body: body ?? null, headers: { 'x-amz-content-sha256': digest } }
    const signed = await this.#client.sign(`${this.#bucketUrl}${path}?${search.join('&')}`, init)
    const late = new AbortController()
    const timer = setTimeout(() => late.abort(new Error('the request has timed out')), TIMEOUT_MS)
    const either = AbortSignal.any([late.signal, signal ?? []].flat())
    return fetch(signed, { signal: either, redirect: 'manual' }).finally(() => clearTimeout(timer))
  }

  #failure(status: number, xml: string): ExitError {
    const detail = [...valuesOf('Code', xml), ...valuesOf('Message', xml)].join(': ') || `HTTP status ${status}`
    const exitCode = status === 404 ? EXIT.notFound : status === 401 || status === 403 ? EXIT.auth : EXIT.error
    return new ExitError(exitCode, `${this.#url}: ${detail}`)
  }

  #unreachable(error: unknown): ExitError {
    const { message } = ((error as Error).cause ?? error) as Error
    return new ExitError(
      EXIT.error,
      `${this.#url}: the connection to ${new URL(this.#bucketUrl).host} failed: ${message}`,
    )
  }
}

const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }

/** The text of every element with this name. The elements that are read here have no attributes and no children. */
function valuesOf(element: string, xml: string): string[] {
  return [...xml.matchAll(new RegExp(`<${element}>([^<]*)</${element}>`, 'g'))].map(([, text]) =>
    text!.replaceAll(/&(#?)(\w+);/g, (entity, isNumeric: string, name: string) =>
      isNumeric === '' ? (ENTITIES[name] ?? entity) : String.fromCodePoint(Number(name.replace(/^x/, '0x'))),
    ),
  )
}
