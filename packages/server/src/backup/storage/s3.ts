// The few S3 operations that backups need.
import { createHash } from 'node:crypto'
import type { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { CompletedPart, CreateMultipartUploadRequest, S3Client } from '@aws-sdk/client-s3'
import { ExitError, EXIT } from '../../base/exit.ts'
import { aws } from './aws-sdk.ts'
import { readAwsSettings, type AwsSettings } from './aws-settings.ts'
import { notReplaced } from './not-replaced.ts'
import { inParts } from './parts.ts'
import { ATTEMPTS, createClient, pauseAfterMs, S3Error } from './s3-client.ts'

/**
 * The size of each part of an upload. S3 allows 10,000 parts, so an object can have 78 GiB. The size is fixed, because
 * some servers require parts of equal size.
 */
const PART_BYTES = 8 * 1024 * 1024
const ABORT_TIMEOUT_MS = 5_000

const ENCRYPTIONS = ['AES256', 'aws:kms', 'aws:kms:dsse'] as const
type Encryption = Pick<CreateMultipartUploadRequest, 'ServerSideEncryption' | 'SSEKMSKeyId'>

/** The request for server-side encryption. S3 accepts it only at the start of an upload. */
function encryptionOf({ variable }: AwsSettings): Encryption {
  const keyId = variable('COPPICE_S3_SSE_KMS_KEY_ID')
  const given = variable('COPPICE_S3_SSE') ?? (keyId === undefined ? undefined : 'aws:kms')
  const kind = ENCRYPTIONS.find((each) => each === given)
  if (kind !== given)
    throw new ExitError(EXIT.usage, `COPPICE_S3_SSE must be one of ${ENCRYPTIONS.join(', ')}, not ${given}`)
  if (keyId !== undefined && (kind === 'AES256' || !/^[!-~]+$/.test(keyId)))
    throw new ExitError(
      EXIT.usage,
      'COPPICE_S3_SSE_KMS_KEY_ID must be the id, alias or ARN of a key, and needs aws:kms',
    )
  return { ServerSideEncryption: kind, SSEKMSKeyId: keyId }
}

/** A bucket, and a key or a key prefix in it. */
export class S3Location {
  readonly key: string
  readonly #url: string
  readonly #object: { readonly Bucket: string; readonly Key: string }
  readonly #settings: AwsSettings
  readonly #client: S3Client
  readonly #encryption: Encryption

  private constructor(url: string, bucket: string, key: string, settings: AwsSettings) {
    this.key = key
    this.#url = url
    this.#object = { Bucket: bucket, Key: key }
    this.#settings = settings
    this.#client = createClient(url, settings)
    this.#encryption = encryptionOf(settings)
  }

  /** `url` is s3://BUCKET/KEY. Throws a usage error if the URL or the environment is incomplete. */
  static async open(url: string): Promise<S3Location> {
    const [, bucket, key = ''] = /^s3:\/\/([\w.-]+)(?:\/(.*))?$/s.exec(url) ?? []
    if (bucket === undefined || key.split('/').some((part) => part === '.' || part === '..'))
      throw new ExitError(EXIT.usage, `${url} is not a valid S3 location: write s3://BUCKET/KEY`)
    return new S3Location(url, bucket, key, await readAwsSettings())
  }

  /** Whether uploads ask the server to encrypt the object. */
  get isEncrypted(): boolean {
    return this.#encryption.ServerSideEncryption !== undefined
  }

  /** Stores the object. It appears only when it is complete, and a failed upload is aborted. */
  async put(source: AsyncIterable<Uint8Array>, signal: AbortSignal, mustBeNew: boolean): Promise<void> {
    const options = { abortSignal: signal }
    const start = new aws.CreateMultipartUploadCommand({ ...this.#object, ...this.#encryption })
    const { UploadId } = await this.#described(this.#client.send(start, options), signal)
    const upload = { ...this.#object, UploadId }
    try {
      const parts: CompletedPart[] = []
      const hash = createHash('sha256')
      for await (const Body of inParts(source, PART_BYTES)) {
        const PartNumber = parts.length + 1
        // A bucket with Object Lock accepts data only with a checksum.
        const ContentMD5 = createHash('md5').update(Body).digest('base64')
        const part = new aws.UploadPartCommand({ ...upload, PartNumber, Body, ContentMD5 })
        const { ETag } = await this.#described(this.#client.send(part, options), signal)
        hash.update(Body)
        parts.push({ PartNumber, ETag })
      }
      await this.#complete(UploadId!, parts, mustBeNew, signal).catch(async (error: unknown) => {
        // An attempt whose response was lost may have completed the upload.
        if (!(error instanceof S3Error && error.code === 'NoSuchUpload')) throw error
        if ((await this.#sha256(signal).catch(() => undefined)) !== hash.digest('hex')) throw error
      })
    } catch (error) {
      // The first error is the one to report. If the abort fails too, the next scheduled backup removes the parts.
      await this.abort(this.key, UploadId!, AbortSignal.timeout(ABORT_TIMEOUT_MS)).catch(() => undefined)
      throw error
    }
  }

  async #complete(UploadId: string, Parts: CompletedPart[], mustBeNew: boolean, signal: AbortSignal): Promise<void> {
    const request = { ...this.#object, UploadId, MultipartUpload: { Parts }, IfNoneMatch: mustBeNew ? '*' : undefined }
    try {
      const complete = new aws.CompleteMultipartUploadCommand(request)
      await this.#described(this.#client.send(complete, { abortSignal: signal }), signal)
    } catch (error) {
      if (!mustBeNew || !(error instanceof S3Error)) throw error
      // Some servers have no conditional writes.
      if (error.code === 'NotImplemented') return this.#complete(UploadId, Parts, false, signal)
      if (error.code !== 'PreconditionFailed') throw error
      throw notReplaced(this.#url, 'these credentials may not read it')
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
      const get = new aws.GetObjectCommand({ ...this.#object, Range: received > 0 ? `bytes=${received}-` : undefined })
      const response = await this.#described(this.#client.send(get, signal && { abortSignal: signal }), signal)
      const body = response.Body as Readable
      if (received > 0 && response.ETag !== etag) {
        body.destroy()
        throw new ExitError(EXIT.error, `${this.#url} was replaced while it was being read`)
      }
      etag = response.ETag
      // A server that ignores the range starts again at the first byte.
      let position = response.$metadata.httpStatusCode === 206 ? received : 0
      try {
        for await (const part of body as AsyncIterable<Buffer>) {
          const fresh = part.subarray(received - position)
          position += part.length
          if (fresh.length === 0) continue
          received = position
          attempt = 1
          yield fresh
        }
        return
      } catch (error) {
        signal?.throwIfAborted()
        if (attempt >= ATTEMPTS)
          throw new ExitError(EXIT.error, `${this.#url}: the download failed: ${(error as Error).message}`)
        await sleep(pauseAfterMs(attempt), undefined, { signal })
      }
    }
  }

  async delete(): Promise<void> {
    await this.#described(this.#client.send(new aws.DeleteObjectCommand(this.#object)))
  }

  /** All keys that start with this location's key. */
  list(): Promise<string[]> {
    const pages = aws.paginateListObjectsV2({ client: this.#client }, { Bucket: this.#object.Bucket, Prefix: this.key })
    const readAll = async (): Promise<string[]> => {
      const keys: string[] = []
      for await (const { Contents = [] } of pages) keys.push(...Contents.map(({ Key }) => Key!))
      return keys
    }
    return this.#described(readAll())
  }

  /** Up to 1,000 incomplete uploads of keys that start with this location's key. */
  async uploads(): Promise<{ key: string; uploadId: string }[]> {
    const list = new aws.ListMultipartUploadsCommand({ Bucket: this.#object.Bucket, Prefix: this.key })
    const { Uploads = [] } = await this.#described(this.#client.send(list))
    return Uploads.map(({ Key, UploadId }) => ({ key: Key!, uploadId: UploadId! }))
  }

  async abort(key: string, uploadId: string, signal?: AbortSignal): Promise<void> {
    const abort = new aws.AbortMultipartUploadCommand({ ...this.#object, Key: key, UploadId: uploadId })
    await this.#described(this.#client.send(abort, signal && { abortSignal: signal }), signal)
  }

  /** Replaces an error of the SDK with one that names this location and has an exit code. */
  #described<T>(request: Promise<T>, signal?: AbortSignal): Promise<T> {
    return request.catch((error: Error) => {
      signal?.throwIfAborted()
      throw error instanceof ExitError ? error : new S3Error(this.#url, this.#settings, error)
    })
  }
}
