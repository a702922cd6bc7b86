// The settings of AWS's command line: environment variables first, then the selected profile in ~/.aws.
import { readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { certificateProblem } from '@coppice/runtime/server'
import { ExitError, EXIT, messageOf } from '../../base/exit.js'
import { variable } from './http-request.js'

export class AwsSettings {
  readonly chosenProfile = variable('AWS_PROFILE', 'AWS_DEFAULT_PROFILE')
  readonly profileName = this.chosenProfile ?? 'default'
  /** The entries of the profile. A nested entry has a name such as `s3.addressing_style`. */
  readonly profile: ReadonlyMap<string, string>
  readonly #services: ReadonlyMap<string, string>

  constructor() {
    const name = this.profileName
    const config = readIfPresent(variable('AWS_CONFIG_FILE') ?? '~/.aws/config')
    const credentials = readIfPresent(variable('AWS_SHARED_CREDENTIALS_FILE') ?? '~/.aws/credentials')
    this.profile = new Map([
      ...(name === 'default' ? sectionOf(config, name) : []),
      ...sectionOf(config, `profile ${name}`),
      ...sectionOf(credentials, name),
    ])
    this.#services = sectionOf(config, `services ${this.profile.get('services') ?? ''}`)
  }

  get region(): string | undefined {
    return variable('AWS_REGION', 'AWS_DEFAULT_REGION') ?? this.profile.get('region')
  }

  /** Undefined for Amazon's own endpoint. */
  endpointOf(service: 's3' | 'sts'): string | undefined {
    return (
      variable(`AWS_ENDPOINT_URL_${service.toUpperCase()}`, 'AWS_ENDPOINT_URL') ??
      this.#services.get(`${service}.endpoint_url`) ??
      this.profile.get('endpoint_url')
    )
  }

  /** The CAs to trust in place of Node's, as PEM. Throws a usage error if their file cannot be used. */
  readCaBundle(): string | undefined {
    const path = variable('AWS_CA_BUNDLE') ?? this.profile.get('ca_bundle')
    if (path === undefined) return undefined
    try {
      const pem = readFileSync(expandHome(path), 'utf8')
      const problem = certificateProblem(pem)
      if (problem !== undefined) throw new Error(problem)
      return pem
    } catch (error) {
      throw new ExitError(EXIT.usage, `AWS_CA_BUNDLE: ${path} cannot be used: ${messageOf(error)}`)
    }
  }
}

const expandHome = (path: string): string => path.replace(/^~(?=\/)/, () => homedir())

/** A service often has no home directory, or may not read it. AWS's command line then goes on without the file too. */
function readIfPresent(path: string): string {
  try {
    return readFileSync(expandHome(path), 'utf8')
  } catch {
    return ''
  }
}

/** AWS's library can parse these files too, but static keys must work without it. */
function sectionOf(text: string, wanted: string): Map<string, string> {
  const entries = new Map<string, string>()
  let section: string | undefined
  let parent: { readonly name: string; readonly indent: number } | undefined
  for (const line of text.split(/\r?\n/)) {
    const title = /^\s*\[([^\]]+)\]/.exec(line)?.[1]
    if (title !== undefined) [section, parent] = [title.replaceAll(/["']/g, '').trim().replace(/\s+/, ' '), undefined]
    const [, space = '', key, value = ''] = /^(\s*)(\w+)\s*[=:]\s*(.*)$/.exec(line.trimEnd()) ?? []
    if (section !== wanted || key === undefined) continue
    const name = key.toLowerCase()
    if (parent !== undefined && space.length <= parent.indent) parent = undefined
    if (value === '') parent ??= { name, indent: space.length }
    else entries.set(parent === undefined ? name : `${parent.name}.${name}`, value)
  }
  return entries
}
