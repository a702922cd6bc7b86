// The settings of AWS's command line: environment variables first, then the selected profile in ~/.aws.
import { readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { certificateProblem } from '@coppice/runtime/server'
import { ExitError, EXIT, messageOf } from '../../base/exit.ts'
import { aws } from './aws-sdk.ts'

export interface AwsSettings {
  /** The profile that the environment names, if it names one. */
  readonly chosenProfile: string | undefined
  /** The entries of that profile, or of the default one. A nested entry has a name such as `s3.addressing_style`. */
  readonly profile: Readonly<Record<string, string | undefined>>
  readonly region: string | undefined
  /** The endpoint of S3. Undefined for Amazon's own. */
  readonly endpoint: string | undefined
  /** The CAs to trust in place of Node's, as PEM. */
  readonly ca: string | undefined
  /** The value of the first of these environment variables that is not empty, without a line end after it. */
  variable(...names: string[]): string | undefined
}

/** Throws a usage error if the file of the CAs cannot be used. */
export async function readAwsSettings(env: NodeJS.ProcessEnv = process.env): Promise<AwsSettings> {
  const variable = (...names: string[]) => names.map((name) => env[name]?.trim()).find(Boolean)
  const chosenProfile = variable('AWS_PROFILE', 'AWS_DEFAULT_PROFILE')
  // A server runs for long, and must see the keys that have replaced others in these files.
  const sections = await aws.parseKnownFiles({ ignoreCache: true })
  const profile = sections[chosenProfile ?? 'default'] ?? {}
  const endpoint =
    variable('AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL') ??
    sections[`services.${profile['services']}`]?.['s3.endpoint_url'] ??
    profile['endpoint_url']
  const region = variable('AWS_REGION', 'AWS_DEFAULT_REGION') ?? profile['region']
  const caFile = variable('AWS_CA_BUNDLE') ?? profile['ca_bundle']
  return { chosenProfile, profile, region, endpoint, ca: caFile && readCaBundle(caFile), variable }
}

/** The SDK for JavaScript ignores this setting. */
function readCaBundle(path: string): string {
  try {
    const pem = readFileSync(path.replace(/^~(?=\/)/, homedir), 'utf8')
    const problem = certificateProblem(pem)
    if (problem !== undefined) throw new Error(problem)
    return pem
  } catch (error) {
    throw new ExitError(EXIT.usage, `AWS_CA_BUNDLE: ${path} cannot be used: ${messageOf(error)}`)
  }
}
