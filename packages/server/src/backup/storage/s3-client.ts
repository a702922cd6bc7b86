// Configures the SDK's client so that it also suits other servers than Amazon's, and describes its errors.
import type { S3Client } from '@aws-sdk/client-s3'
import { backoffMs } from '@coppice/protocol'
import { ExitError, EXIT } from '../../base/exit.ts'
import { aws } from './aws-sdk.ts'
import type { AwsSettings } from './aws-settings.ts'
import { proxyFor, requestHandler, TunnelRefused } from './aws-transport.ts'
import { credentialsOf } from './s3-credentials.ts'

export const ATTEMPTS = 5
const FIRST_RETRY_MS = 250
const TIMEOUT_MS = 120_000
const DEFAULT_REGION = 'us-east-1'
const TRANSIENT_STATUSES = new Set([408, 429, 500, 502, 503, 504])
/** The errors that are worth another attempt, although the SDK would not repeat them. */
const TRANSIENT_CODES = new Set(['OperationAborted', 'BadDigest', 'IncompleteBody', 'XAmzContentSHA256Mismatch'])
const EXPIRED_CODES = new Set(['ExpiredToken', 'TokenRefreshRequired'])
/** The root element of each response that must not be taken for an empty result. */
const ROOTS: Readonly<Record<string, string>> = {
  CreateMultipartUploadCommand: 'InitiateMultipartUploadResult',
  CompleteMultipartUploadCommand: 'CompleteMultipartUploadResult',
  ListObjectsV2Command: 'ListBucketResult',
}

/** An error of the SDK. Only one that a server has answered has a response. */
interface SdkError extends Error {
  readonly Code?: string
  readonly $response?: { readonly statusCode: number; readonly headers: Readonly<Record<string, string>> }
}

/** The pause after attempt number `attempt`. Its jitter keeps hosts that were throttled together from returning together. */
export const pauseAfterMs = (attempt: number): number => backoffMs(attempt - 1, FIRST_RETRY_MS, Infinity, Math.random)

/** Sends no request. Throws a usage error if the environment is incomplete. `url` names the location in errors. */
export function createClient(url: string, settings: AwsSettings): S3Client {
  const { endpoint, region = DEFAULT_REGION } = settings
  const credentials = credentialsOf(settings)
  if (endpoint === undefined && settings.region === undefined)
    throw new ExitError(EXIT.usage, `${url} requires AWS_REGION (Amazon S3) or AWS_ENDPOINT_URL in the environment`)
  if (endpoint !== undefined && !(/^https?:\/\//.test(endpoint) && URL.canParse(endpoint)))
    throw new ExitError(EXIT.usage, 'AWS_ENDPOINT_URL must be a URL that starts with https:// or http://')
  if (!/^[\w.-]+$/.test(region)) throw new ExitError(EXIT.usage, `AWS_REGION is not the name of a region: ${region}`)
  const style = settings.variable('COPPICE_S3_ADDRESSING_STYLE') ?? settings.profile['s3.addressing_style'] ?? 'auto'
  if (!['path', 'virtual', 'auto'].includes(style))
    throw new ExitError(EXIT.usage, `COPPICE_S3_ADDRESSING_STYLE must be path, virtual or auto, not ${style}`)
  // A server refuses an unusable proxy when it starts, and not only at its first backup.
  proxyFor(new URL(endpoint ?? `https://s3.${region}.amazonaws.com`))
  const client = new aws.S3Client({
    credentials,
    region,
    profile: settings.chosenProfile ?? 'default',
    // The FIPS and dual-stack settings choose among Amazon's endpoints. The SDK would refuse them beside another one.
    ...(endpoint !== undefined && { endpoint, useFipsEndpoint: false, useDualstackEndpoint: false }),
    // Amazon's FIPS endpoints need the bucket in the host name, whereas most other servers have no such names.
    forcePathStyle: style === 'path' || (style === 'auto' && endpoint !== undefined),
    // Many other servers refuse the checksums that the SDK adds by default, and many proxies its Expect header.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    expectContinueHeader: false,
    // In the mode "auto", which the environment could select, the SDK would ask the instance metadata service.
    defaultsMode: 'standard',
    requestHandler: requestHandler(settings.ca, TIMEOUT_MS),
    retryStrategy: new aws.ConfiguredRetryStrategy(ATTEMPTS, pauseAfterMs),
  })
  client.middlewareStack.add(
    (next, { commandName = '' }) =>
      async (args) => {
        const result = await next(args).catch(markIfTransient)
        const root = ROOTS[commandName]
        if (root !== undefined) checkRoot(root, (result.response as { body: Uint8Array }).body)
        return result
      },
    { step: 'deserialize', priority: 'high' },
  )
  return client
}

const transient = (error: Error): Error => Object.assign(error, { $retryable: {} })
const cutShort = (): Error => transient(new Error('the response has ended without a result'))

function markIfTransient(error: SdkError): never {
  const status = error instanceof TunnelRefused ? error.status : (error.$response?.statusCode ?? 0)
  // S3 sends status 200 before it knows the result, and may then end the response early.
  if (status === 200) throw cutShort()
  throw TRANSIENT_STATUSES.has(status) || TRANSIENT_CODES.has(error.name) ? transient(error) : error
}

/** The SDK reads any other page, such as that of a proxy, as a success or as an empty listing. */
function checkRoot(expected: string, body: Uint8Array): void {
  const root = /<(\w+)/.exec(Buffer.from(body).toString())?.[1]
  if (root === undefined) throw cutShort()
  if (root !== expected) throw new Error('the response is not that of an S3 server; check AWS_ENDPOINT_URL')
}

/** A failed request. `code` is S3's error code, or '' if there is none. */
export class S3Error extends ExitError {
  readonly code: string

  constructor(url: string, { region = DEFAULT_REGION }: AwsSettings, error: SdkError) {
    const { Code: code = '', message, $response: response } = error
    const status = response?.statusCode
    const isDenied = status === 401 || status === 403 || EXPIRED_CODES.has(code)
    const detail = code !== '' ? `${code}: ${message}` : status === undefined ? message : `HTTP status ${status}`
    const actual = response?.headers['x-amz-bucket-region'] ?? region
    const advice = actual === region ? '' : ` (the bucket is in another region: set AWS_REGION=${actual})`
    super(status === 404 ? EXIT.notFound : isDenied ? EXIT.auth : EXIT.error, `${url}: ${detail}${advice}`)
    this.code = code
  }
}
