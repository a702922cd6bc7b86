// The credentials for S3, from the sources of AWS's command line, in its order. Unlike there, the instance metadata
// service is asked only if COPPICE_S3_INSTANCE_ROLE or a profile says so.
import { within } from '@coppice/protocol'
import type * as Providers from '@aws-sdk/credential-providers'
import { systemClock, monotonicMs } from '@coppice/runtime'
import { ExitError, EXIT, messageOf } from '../../base/exit.js'
import { serverNote } from '../../base/server-note.js'
import type { AwsSettings } from './aws-settings.js'
import { agentFor, variable } from './http-request.js'

export interface S3Credentials {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string | undefined
  readonly expiration?: Date | undefined
}

/** Temporary credentials are renewed this long before they expire. */
const RENEW_BEFORE_MS = 5 * 60_000
/** The pause after a failed renewal, which spares a token service that is throttling. */
const RENEW_AGAIN_MS = 20_000
/** Requests that have valid credentials wait this long for a renewal, which then goes on without them. */
const RENEWAL_WAIT_MS = 5_000
const TIMEOUT_MS = 10_000

interface Renewal {
  readonly result: Promise<S3Credentials>
  /** After this time on the monotonic clock, callers that still have valid credentials no longer wait. */
  readonly overdueAt: number
}

export const amazonHost = (service: string, region: string): string =>
  `${service}.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`

/** All requests of a process share the credentials of a role. */
const roles = new Map<string, CredentialSource>()

/** The credentials of this process. They are fetched when first needed, and again when they are about to expire. */
export class CredentialSource {
  readonly #fetch: () => Promise<S3Credentials>
  #current: S3Credentials | undefined
  #renewal: Renewal | undefined
  #failedAt = -Infinity

  private constructor(fetch: () => Promise<S3Credentials>) {
    this.#fetch = fetch
  }

  /** Sends no request. Throws a usage error if the environment names no source, or if AWS's library is missing. */
  static async open(settings: AwsSettings, region: string): Promise<CredentialSource> {
    const role = staticKeys((name) => variable(name.toUpperCase())) ?? sourceOf(settings, region)
    if (role === undefined) throw noCredentials()
    if (!('fetch' in role)) return new CredentialSource(() => Promise.resolve(role))
    const library = await loadLibrary(role.name)
    const id = `${role.name} ${region}`
    const source =
      roles.get(id) ??
      new CredentialSource(() =>
        role.fetch(library).catch((error: Error) => {
          throw new ExitError(EXIT.auth, `the credentials of the ${role.name} cannot be obtained: ${error.message}`)
        }),
      )
    roles.set(id, source)
    return source
  }

  /** `clockOffsetMs` is how far S3's clock is ahead. A failed renewal is an error only if the credentials have expired. */
  async get(clockOffsetMs: number): Promise<S3Credentials> {
    const current = this.#current
    const leftMs = (): number => (current?.expiration?.getTime() ?? Infinity) - Date.now() - clockOffsetMs
    const marginMs = monotonicMs() - this.#failedAt < RENEW_AGAIN_MS ? 0 : RENEW_BEFORE_MS
    if (current !== undefined && leftMs() > marginMs) return current
    const { result, overdueAt } = (this.#renewal ??= this.#renew())
    if (current === undefined) return result
    const renewed = await within(systemClock, overdueAt - monotonicMs(), result).catch((error: unknown) => {
      if (leftMs() <= 0) throw error
      serverNote(`${messageOf(error)}; the previous ones are valid for ${Math.floor(leftMs() / 1_000)} more seconds`)
    })
    return renewed ?? (leftMs() > 0 ? current : result)
  }

  #renew(): Renewal {
    const result = this.#fetch()
    void result
      .then(
        (credentials) => (this.#current = credentials),
        () => (this.#failedAt = monotonicMs()),
      )
      .finally(() => (this.#renewal = undefined))
    return { result, overdueAt: monotonicMs() + RENEWAL_WAIT_MS }
  }

  /** Forgets credentials that S3 has refused as expired. */
  invalidate(): void {
    this.#current = undefined
  }
}

interface Role {
  readonly name: string
  /** Creates a new provider each time, because a provider keeps its result. */
  fetch(library: typeof Providers): Promise<S3Credentials>
}

function noCredentials(): ExitError {
  return new ExitError(
    EXIT.usage,
    'S3 requires AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment, or a profile, a web identity, a container role or COPPICE_S3_INSTANCE_ROLE=true',
  )
}

/** Throws for half a key, which must not select the identity of a later source. */
function staticKeys(read: (name: string) => string | undefined): S3Credentials | undefined {
  const [accessKeyId, secretAccessKey] = [read('aws_access_key_id'), read('aws_secret_access_key')]
  if ((accessKeyId ?? secretAccessKey) === undefined) return undefined
  if (accessKeyId === undefined || secretAccessKey === undefined) throw noCredentials()
  return { accessKeyId, secretAccessKey, sessionToken: read('aws_session_token') ?? read('aws_security_token') }
}

function sourceOf(settings: AwsSettings, region: string): Role | S3Credentials | undefined {
  const isSet = (name: string): boolean => /^(true|1)$/i.test(variable(name) ?? '')
  const wantsInstanceRole = isSet('COPPICE_S3_INSTANCE_ROLE') && !isSet('AWS_EC2_METADATA_DISABLED')
  const { profileName, chosenProfile } = settings
  // Keys that were left in ~/.aws must not replace the role that the operator has asked for.
  const profile = wantsInstanceRole && chosenProfile === undefined ? new Map<string, string>() : settings.profile
  if (profile.size === 0 && profileName !== 'default')
    throw new ExitError(EXIT.usage, `AWS_PROFILE: the profile ${profileName} is in no readable file of ~/.aws`)
  const endpoint = settings.endpointOf('sts') ?? `https://${amazonHost('sts', region)}`
  const clientConfig = () => {
    const agent = agentFor(new URL(endpoint), settings.readCaBundle())
    const timeouts = { connectionTimeout: TIMEOUT_MS, socketTimeout: TIMEOUT_MS }
    const requestHandler = { ...timeouts, ...(agent && { httpAgent: agent, httpsAgent: agent }) }
    // In the mode "auto", which the environment could select, the library would ask the instance metadata service.
    return { requestHandler, defaultsMode: 'standard', profile: profileName } as const
  }
  // The library finds the endpoints itself, because a profile may need both single sign-on and the token service.
  const ofProfile: Role = {
    name: `profile ${profileName}`,
    fetch: async ({ fromIni }) => fromIni({ profile: profileName, ignoreCache: true, clientConfig: clientConfig() })(),
  }
  if (profile.has('role_arn') && !profile.has('web_identity_token_file')) return ofProfile
  const setting = (name: string): string | undefined => variable(`AWS_${name.toUpperCase()}`) ?? profile.get(name)
  const webIdentityTokenFile = setting('web_identity_token_file')
  if (webIdentityTokenFile !== undefined) {
    const [roleArn, roleSessionName] = [setting('role_arn'), setting('role_session_name')]
    const role = { webIdentityTokenFile, ...(roleArn && { roleArn }), ...(roleSessionName && { roleSessionName }) }
    const fetch: Role['fetch'] = async ({ fromTokenFile }) =>
      fromTokenFile({ ...role, clientConfig: { ...clientConfig(), endpoint, region } })()
    return { name: 'web identity', fetch }
  }
  const keys = staticKeys((name) => profile.get(name))
  if (keys !== undefined) return keys
  if (['credential_process', 'sso_account_id', 'login_session'].some((name) => profile.has(name))) return ofProfile
  if (variable('AWS_CONTAINER_CREDENTIALS_RELATIVE_URI', 'AWS_CONTAINER_CREDENTIALS_FULL_URI') !== undefined)
    return { name: 'container role', fetch: async ({ fromHttp }) => fromHttp({})() }
  if (!wantsInstanceRole) return undefined
  return { name: 'instance role', fetch: async ({ fromInstanceMetadata }) => fromInstanceMetadata({ maxRetries: 2 })() }
}

async function loadLibrary(role: string): Promise<typeof Providers> {
  try {
    return await import('@aws-sdk/credential-providers')
  } catch (error) {
    if (!(error as NodeJS.ErrnoException).code?.endsWith('MODULE_NOT_FOUND')) throw error
    throw new ExitError(
      EXIT.usage,
      `the ${role} for S3 needs another package: run "npm install @aws-sdk/credential-providers" where Coppice is installed`,
    )
  }
}
