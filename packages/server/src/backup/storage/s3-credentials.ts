// Chooses one of the SDK's sources of credentials, in the order of AWS's command line. The SDK's own chain has another
// order, goes on to the next identity when a source fails, and ends at the instance metadata service. Here, that
// service is asked only if COPPICE_S3_INSTANCE_ROLE or a profile says so.
import type { S3ClientConfig } from '@aws-sdk/client-s3'
import { ExitError, EXIT } from '../../base/exit.ts'
import { serverNote } from '../../base/server-note.ts'
import { aws } from './aws-sdk.ts'
import type { AwsSettings } from './aws-settings.ts'
import { requestHandler } from './aws-transport.ts'

type Credentials = NonNullable<S3ClientConfig['credentials']>
type Provider = ReturnType<typeof aws.fromIni>
type Keys = Awaited<ReturnType<Provider>>

/** A source of temporary credentials. Its provider fetches them when they are first needed, and renews them. */
interface Role {
  readonly name: string
  createProvider(): Provider
}

const TIMEOUT_MS = 10_000

/** All requests of a process share the credentials of a role. */
const providers = new Map<string, Provider>()

/** Sends no request. Throws a usage error if the environment names no source. */
export function credentialsOf(settings: AwsSettings): Credentials {
  const source = sourceOf(settings)
  if (!('createProvider' in source)) return source
  const id = `${source.name} ${settings.region}`
  if (!providers.has(id)) providers.set(id, providerOf(source))
  return providers.get(id)!
}

/** The role's provider, with errors that name the role. */
function providerOf({ name, createProvider }: Role): Provider {
  const provider = createProvider()
  const named: Provider = (options) =>
    provider(options).catch((error: Error) => {
      throw new ExitError(EXIT.auth, `the credentials of the ${name} cannot be obtained: ${error.message}`)
    })
  // The client invalidates expired credentials through the provider's properties.
  return Object.setPrototypeOf(named, provider) as Provider
}

export function sourceOf({ chosenProfile, profile: entries, ca, variable }: AwsSettings): Role | Keys {
  const ofEnvironment = staticKeys((name) => variable(name.toUpperCase()))
  if (ofEnvironment !== undefined) return ofEnvironment
  const isSet = (name: string): boolean => /^(true|1)$/i.test(variable(name) ?? '')
  const wantsInstanceRole = isSet('COPPICE_S3_INSTANCE_ROLE') && !isSet('AWS_EC2_METADATA_DISABLED')
  // Keys that were left in ~/.aws must not replace the role that the operator has asked for.
  const profile = wantsInstanceRole && chosenProfile === undefined ? {} : entries
  const profileName = chosenProfile ?? 'default'
  if (Object.keys(profile).length === 0 && profileName !== 'default')
    throw new ExitError(EXIT.usage, `AWS_PROFILE: the profile ${profileName} is in no readable file of ~/.aws`)

  const ignore = (): void => undefined
  const logger = { debug: ignore, info: ignore, warn: serverNote, error: ignore }
  // In the mode "auto", which the environment could select, the SDK would ask the instance metadata service.
  const client = {
    requestHandler: requestHandler(ca, TIMEOUT_MS),
    defaultsMode: 'standard',
    profile: profileName,
  } as const
  const options = { logger, clientConfig: client }
  const ofProfile: Role = {
    name: `profile ${profileName}`,
    createProvider: () => aws.fromIni({ ...options, profile: profileName, ignoreCache: true }),
  }
  if ('role_arn' in profile && !('web_identity_token_file' in profile)) return ofProfile
  const setting = (name: string): string | undefined => variable(`AWS_${name.toUpperCase()}`) ?? profile[name]
  const webIdentityTokenFile = setting('web_identity_token_file')
  if (webIdentityTokenFile !== undefined) {
    const [roleArn, roleSessionName] = [setting('role_arn'), setting('role_session_name')]
    const role = { webIdentityTokenFile, ...(roleArn && { roleArn }), ...(roleSessionName && { roleSessionName }) }
    return { name: 'web identity', createProvider: () => aws.fromTokenFile({ ...options, ...role }) }
  }
  const keys = staticKeys((name) => profile[name])
  if (keys !== undefined) return keys
  if (['credential_process', 'sso_account_id', 'login_session'].some((name) => name in profile)) return ofProfile
  if (variable('AWS_CONTAINER_CREDENTIALS_RELATIVE_URI', 'AWS_CONTAINER_CREDENTIALS_FULL_URI') !== undefined)
    return { name: 'container role', createProvider: () => aws.fromHttp({ logger }) }
  if (!wantsInstanceRole) throw noCredentials()
  return { name: 'instance role', createProvider: () => aws.fromInstanceMetadata({ logger, maxRetries: 2 }) }
}

function noCredentials(): ExitError {
  return new ExitError(
    EXIT.usage,
    'S3 requires AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment, or a profile, a web identity, a container role or COPPICE_S3_INSTANCE_ROLE=true',
  )
}

/** Throws for half a key, which must not select the identity of a later source. */
function staticKeys(read: (name: string) => string | undefined): Keys | undefined {
  const [accessKeyId, secretAccessKey] = [read('aws_access_key_id'), read('aws_secret_access_key')]
  if ((accessKeyId ?? secretAccessKey) === undefined) return undefined
  if (accessKeyId === undefined || secretAccessKey === undefined) throw noCredentials()
  const sessionToken = read('aws_session_token') ?? read('aws_security_token')
  return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) }
}
