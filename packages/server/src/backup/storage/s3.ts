// The few S3 operations that backups need.
import { createHash } from 'node:crypto'
import { ExitError, EXIT } from '../../base/exit.js'
import { variable } from './http-request.js'
import { inParts } from './parts.js'
import { backOff, S3Client, S3Error, valuesOf } from './s3-client.js'

/**
 * The size of each part of an upload. S3 allows 10,000 parts, so an object can have 78 GiB. The size is fixed, because
 * some servers require parts of equal size.
 */
const PART_BYTES = 8 * 1024 * 1024
const ABORT_TIMEOUT_MS = 5_000

const ENCRYPTIONS = ['AES256', 'aws:kms', 'aws:kms:dsse']

/** The headers that ask for server-side encryption. S3 accepts them only at the start of an upload. */
export function encryptionHeaders(): Record<string, string> {
  const keyId = variable('COPPICE_S3_SSE_KMS_KEY_ID')
  const kind = variable('COPPICE_S3_SSE') ?? (keyId === undefined ? undefined : 'aws:kms')
  if (kind === undefined) return {}
  if (!ENCRYPTIONS.includes(kind))
    throw new ExitError(EXIT.usage, `COPPICE_S3_SSE must be one of ${ENCRYPTIONS.join(', ')}, not ${kind}`)
  const header = 'x-amz-server-side-encryption'
  if (keyId === undefined) return { [header]: kind }
  if (kind === 'AES256' || !/^[!-~]+$/.test(keyId))
    throw new ExitError(
      EXIT.usage,
      'COPPICE_S3_SSE_KMS_KEY_ID must be the id, alias or ARN of a key, and needs aws:kms',
    )
  return { [header]: kind, [`${header}-aws-kms-key-id`]: keyId }
}

/** A bucket, and a key or a key prefix in it. */
export class S3Location {
  readonly key: string
  readonly #url: string
  readonly #client: S3Client
  readonly #encryption = encryptionHeaders()

  private constructor(url: string, key: string, client: S3Client) {
    this.key = key
    this.#url = url
    this.#client = client
  }

  /** `url` is s3://BUCKET/KEY. Throws a usage error if the URL or the environment is incomplete. */
  static async open(url: string): Promise<S3Location> {
    const [, bucket, key = ''] = /^s3:\/\/([\w.-]+)(?:\/(.*))?$/s.exec(url) ?? []
    if (bucket === undefined || key.split('/').some((part) => part === '.' || part === '..'))
      throw new ExitError(EXIT.usage, `${url} is not a valid S3 location: write s3://BUCKET/KEY`)
    return new S3Location(url, key, await S3Client.open(url, bucket))
  }

  /** Stores the object. It appears only when it is complete, and a failed upload is aborted. */
  async put(source: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void> {
    const { key } = this
    const started = await this.#client.call({
      method: 'POST',
      key,
      query: { uploads: '' },
      headers: this.#encryption,
      signal,
      result: ['InitiateMultipartUploadResult', /<UploadId>[^<]*<\/UploadId>/],
    })
    const uploadId = valuesOf('UploadId', started.xml)[0]!
    try {
      const parts: string[] = []
      const hash = createHash('sha256')
      for await (const body of inParts(source, PART_BYTES)) {
        const partNumber = String(parts.length + 1)
        const { headers } = await this.#client.call({
          method: 'PUT',
          key,
          query: { partNumber, uploadId },
          body,
          signal,
        })
        hash.update(body)
        parts.push(`<Part><PartNumber>${partNumber}</PartNumber><ETag>${headers.etag}</ETag></Part>`)
      }
      await this.#complete(uploadId, parts, hash.digest('hex'), signal)
    } catch (error) {
      // The first error is the one to report. If the abort fails too, the next scheduled backup removes the parts.
      await this.abort(key, uploadId, AbortSignal.timeout(ABORT_TIMEOUT_MS)).catch(() => undefined)
      throw error
    }
  }

  async #complete(uploadId: string, parts: readonly string[], sha256: string, signal: AbortSignal): Promise<void> {
    const body = Buffer.from(`<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`)
    try {
      const result = ['CompleteMultipartUploadResult', /<CompleteMultipartUploadResult/] as const
      await this.#client.call({ method: 'POST', key: this.key, query: { uploadId }, body, signal, result })
    } catch (error) {
      // An attempt whose response was lost may have completed the upload.
      if (!(error instanceof S3Error && error.code === 'NoSuchUpload')) throw error
      if ((await this.#sha256(signal).catch(() => undefined)) !== sha256) throw error
    }
  }

  async #sha256(signal: AbortSignal): Promise<string> {
    const hash = createHash('sha256')
    for await (const part of this.get(signal)) hash.update(part)
    return hash.digest('hex')
  }

  /** Downloads the object. An interrupted download continues where it stopped, unless the object has changed. */
  async *get(signal?: AbortSignal): AsyncGenerator<Uint8Array, void, void> {
    let received = 0
    let etag: string | undefined
    for (let attempt = 1; ; attempt++) {
      try {
        const headers = received === 0 ? {} : { range: `bytes=${received}-` }
        const response = await this.#client.send({ method: 'GET', key: this.key, headers, signal })
        if (received > 0 && response.headers.etag !== etag) {
          response.destroy()
          throw new ExitError(EXIT.error, `${this.#url} was replaced while it was being read`)
        }
        etag = response.headers.etag
        // A server that ignores the range starts again at the first byte.
        let position = response.statusCode === 206 ? received : 0
        for await (const part of this.#client.read(response)) {
          const fresh = part.subarray(received - position)
          position += part.length
          if (fresh.length === 0) continue
          received = position
          attempt = 1
          yield fresh
        }
        return
      } catch (error) {
        await backOff(error, attempt, signal)
      }
    }
  }

  async delete(): Promise<void> {
    await this.#client.call({ method: 'DELETE', key: this.key })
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
      const result = ['ListBucketResult', /<\/ListBucketResult>|<ListBucketResult[^>]*\/>/] as const
      const { xml } = await this.#client.call({ method: 'GET', query, result })
      keys.push(...valuesOf('Key', xml))
      next = valuesOf('IsTruncated', xml)[0] === 'true' ? valuesOf('NextContinuationToken', xml)[0] : undefined
    } while (next !== undefined)
    return keys
  }

  /** Up to 1,000 incomplete uploads of keys that start with this location's key. */
  async uploads(): Promise<{ key: string; uploadId: string }[]> {
    const { xml } = await this.#client.call({ method: 'GET', query: { uploads: '', prefix: this.key } })
    return [...xml.matchAll(/<Upload>.*?<\/Upload>/gs)].map(([upload]) => ({
      key: valuesOf('Key', upload)[0]!,
      uploadId: valuesOf('UploadId', upload)[0]!,
    }))
  }

  async abort(key: string, uploadId: string, signal?: AbortSignal): Promise<void> {
    await this.#client.call({ method: 'DELETE', key, query: { uploadId }, signal })
  }
}
