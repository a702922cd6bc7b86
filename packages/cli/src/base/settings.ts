// Reads the settings, in this order of precedence: flags, COPPICE_* variables, ./coppice.json, defaults. An error names
// the invalid setting and its source. cluster-choice.ts combines the settings that name a cluster.
import { existsSync } from 'node:fs'
import { isName, parseClusterUrl } from '@coppice/protocol'
import type { ReadSettings } from '@coppice/server/internal/backup'
import { ExitError, EXIT, type NamedCluster } from '@coppice/server/internal/base'
import * as z from 'zod'
import { hyphened, SERVER_SETTINGS, serverSettingsSchema, variableOf, type ServerSettings } from '../settings/table.ts'
import { durationSchema, listOf, textSchema } from '../settings/values.ts'
import { chooseCluster, DEFAULT_DATA_DIR, type Actor, type Cluster } from './cluster-choice.ts'
import { addressIn } from './options.ts'
import type { OutputFormat } from './output.ts'
import { parseJsonText, readText, readKeyFile } from './text-file.ts'
import { MAX_TOKEN_CHARS, readToken } from './token-file.ts'

export const SETTINGS_FILE = 'coppice.json'
const REPLAY_LIMIT = 'COPPICE_REPLAY_TIME_LIMIT'

const addressesSchema = listOf('an address')
const clusterSchema = z.union([z.string(), z.array(z.string())]).transform((value, context): Cluster => {
  try {
    if (typeof value === 'string' && value.includes('://')) return inUrl(value.trim())
  } catch (error) {
    context.addIssue({ code: 'custom', message: (error as Error).message })
    return z.NEVER
  }
  const list = addressesSchema.safeParse(value)
  if (list.success) return { addresses: list.data.map((text) => addressIn(text) ?? text) }
  context.addIssue({ code: 'custom', message: list.error.issues[0]!.message })
  return z.NEVER
})

const settingsSchema = z.strictObject({
  output: z.enum(['table', 'json'], 'must be table or json').optional(),
  timeout: durationSchema.optional(),
  config: clusterSchema.optional(),
  data: z.string().min(1).optional(),
  group: z.string().refine(isName, 'must be 1–64 characters from a–z 0–9 . _ -').optional(),
  token: z.string().trim().max(MAX_TOKEN_CHARS, `must have at most ${MAX_TOKEN_CHARS} characters`).optional(),
  tokenFile: textSchema.optional(),
  backupIdentity: textSchema.optional(),
  ...serverSettingsSchema.shape,
})
const FIELDS = Object.keys(settingsSchema.shape) as (keyof z.infer<typeof settingsSchema>)[]
/** Shorter names of flags, for the commands that deal only with backups. */
const FLAG_ALIASES: Readonly<Record<string, string>> = {
  backupEncryptTo: 'encryptTo',
  backupPlaintextCaKey: 'plaintextCaKey',
  backupIdentity: 'identity',
}

export interface Settings extends ServerSettings, NamedCluster, ReadSettings {
  /** The group that the user has named. It stays when a command replaces `group` to address another one. */
  readonly namedGroup?: string
  /** Whether the command was given --stale. */
  readonly isStale?: boolean
  readonly output: OutputFormat
  /** The timeout of each call, or undefined for the command's default. */
  readonly timeoutMs: number | undefined
  /** Whether a group was selected, even if it is the default one. */
  readonly groupGiven?: boolean
  /** The age public keys for which backup files are encrypted. */
  readonly encryptTo: readonly string[] | undefined
  /** Whether a backup file that is not encrypted includes the key of the cluster's CA. */
  readonly plaintextCaKey: boolean
}

/** Merges the sources. Throws a usage error naming each wrong field. */
export function settingsOf(
  flags: Readonly<Record<string, unknown>>,
  env = process.env,
  cwd = process.cwd(),
  actor: Actor = 'client',
): Settings {
  const named = Object.fromEntries(
    FIELDS.map((field) => [field, flags[field] ?? flags[FLAG_ALIASES[field] ?? field]]).filter(
      ([, value]) => value !== undefined,
    ),
  )
  const fromEnv = Object.fromEntries(
    FIELDS.map((field) => [field, valueIn(env, variableOf(field))]).filter(([, v]) => v !== undefined && v !== ''),
  )
  const url = env['COPPICE_URL']?.trim() ?? ''
  // Fall back to COPPICE_URL, the variable from which applications read the cluster's address.
  const isOfUrl = fromEnv['config'] === undefined && url !== ''
  if (isOfUrl) fromEnv['config'] = url
  const nameInEnv = (field: string): string => (field === 'config' && isOfUrl ? 'COPPICE_URL' : variableOf(field))
  const sources = [
    check(readFile(`${cwd}/${SETTINGS_FILE}`), `./${SETTINGS_FILE}`, (field) => field),
    // COPPICE_TOKEN belongs to COPPICE_URL, even if COPPICE_CONFIG names another cluster.
    { ...check(fromEnv, 'environment', nameInEnv), tokenCluster: isOfUrl ? undefined : clusterOfUrl(url) },
    check(named, 'flags', (field) => `--${hyphened(field)}`),
  ]
  // The watchdog of user-defined machines reads this variable itself, but only when it replays a command.
  if (actor !== 'client' && env[REPLAY_LIMIT]) check({ timeout: env[REPLAY_LIMIT] }, 'environment', () => REPLAY_LIMIT)
  const merged = Object.assign({}, ...sources) as z.infer<typeof settingsSchema>
  const { config, data, group, trusted } = chooseCluster(sources, actor)
  return {
    ...Object.fromEntries(SERVER_SETTINGS.map(({ name }) => [name, merged[name]])),
    output: merged.output ?? 'table',
    timeoutMs: merged.timeout,
    config: config?.addresses,
    ca: config?.ca,
    addressMap: config?.addressMap,
    proxy: config?.proxy,
    data: data ?? DEFAULT_DATA_DIR,
    dataGiven: data !== undefined,
    group: group ?? 'main',
    ...(group !== undefined && { groupGiven: true }),
    token: tokenOf(trusted),
    encryptTo: merged.backupEncryptTo,
    plaintextCaKey: merged.backupPlaintextCaKey ?? false,
    readIdentity: merged.backupIdentity === undefined ? undefined : readOnce(merged.backupIdentity),
    backupCluster: flags['cluster'] as string | undefined,
  }
}

/** The file may be a pipe, which cannot be read again. */
function readOnce(keyFile: string): () => string {
  let text: string | undefined
  return () => (text ??= readKeyFile(keyFile))
}

/** An invalid URL names a cluster that equals no other. */
function clusterOfUrl(url: string): Cluster | undefined {
  return url === '' ? undefined : (clusterSchema.safeParse(url).data ?? { addresses: [] })
}

function inUrl(url: string): Cluster {
  const { configServers, join, ...rest } = parseClusterUrl(url)
  if (join !== undefined)
    throw new Error('the part after "#" is only for "coppice join"; remove that part from the URL')
  return { addresses: configServers, ...rest }
}

/**
 * Returns the token from the highest-priority source that sets a token or a token file. Token files of other sources
 * are not read.
 */
function tokenOf(sources: readonly z.infer<typeof settingsSchema>[]): string | undefined {
  const { token, tokenFile } =
    sources.findLast((each) => each.token !== undefined || each.tokenFile !== undefined) ?? {}
  return token ?? (tokenFile === undefined ? undefined : readToken(tokenFile))
}

/**
 * The value of a variable without the line end that a file or a Kubernetes Secret leaves after it. The data directory
 * keeps its exact name, because a server may already have stored its data under that name.
 */
function valueIn(env: NodeJS.ProcessEnv, variable: string): string | undefined {
  return variable === 'COPPICE_DATA' ? env[variable] : env[variable]?.replace(/[\r\n]+$/, '')
}

function readFile(path: string): unknown {
  const name = `./${SETTINGS_FILE}`
  return existsSync(path) ? parseJsonText(readText(path, name), name) : {}
}

function check(value: unknown, source: string, nameOf: (field: string) => string) {
  const parsed = settingsSchema.safeParse(value)
  if (parsed.success) return { ...parsed.data, nameOf }
  const problems = parsed.error.issues.flatMap((issue) => {
    if (issue.code === 'unrecognized_keys')
      return issue.keys.map((key) => `unknown field "${key}"${similar(key)}; known: ${FIELDS.join(', ')}`)
    const field = issue.path.length === 0 ? '' : `${nameOf(issue.path.join('.'))}: `
    return [`${field}${issue.message}`]
  })
  throw new ExitError(EXIT.usage, `${source}: ${problems.join('; ')}`)
}

// The known field that a misspelt one probably meant.
function similar(key: string): string {
  const letters = (text: string): string => [...text.toLowerCase()].sort().join('')
  const near = FIELDS.find((field) => letters(field) === letters(key) || field.startsWith(key) || key.startsWith(field))
  return near === undefined ? '' : ` (did you mean "${near}"?)`
}
