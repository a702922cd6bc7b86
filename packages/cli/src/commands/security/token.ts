// coppice token: who may use a closed cluster, and for what.
import type { AdminClient } from '@coppice/clerk'
import { SCOPES, type Scope, type TokenInfo } from '@coppice/protocol'
import { type Command, InvalidArgumentError } from 'commander'
import { settingsFor, withAdmin } from '../../base/context.js'
import { durationOption } from '../../base/options.js'
import { note, print, printJson, table } from '../../base/output.js'
import type { Settings } from '../../base/settings.js'
import { urlOf } from '../../security/join-line.js'
import { credentialsIn } from '../../host/own-credentials.js'

const TIMEOUT_MS = 10_000
/** Machines join by what "init" and "invite" print. */
const OF_PROGRAMS = SCOPES.filter((scope) => scope !== 'join')
const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['m', 60_000],
  ['s', 1_000],
] as const

interface CreateFlags {
  readonly scope: readonly Scope[]
  readonly prefix?: readonly string[]
  readonly expires?: number
}

export function addToken(program: Command): void {
  const token = program.command('token').description('tokens with which programs reach a closed cluster')

  token
    .command('create')
    .description('make a token and print its secret, which is told this once')
    .argument('[name]', 'by which it is listed and revoked (default: a random one)')
    .requiredOption('--scope <scope,…>', `what it is for: ${OF_PROGRAMS.join(', ')}`, scopesOption)
    .option('--prefix <text>', 'what its keys, locks and elections begin with; may be repeated (default: all)', oneMore)
    .option('--expires <duration>', 'after which it ends: 12h, 90d (default: never)', durationOption)
    .addHelpText(
      'after',
      `
read: keys, watches, who holds a lock. write: keys; with a condition it needs read, too. lock: locks, elections and sessions.
admin: members, epochs and tokens.

Examples:
  coppice token create orders --scope read,write --prefix orders/ --expires 90d
  COPPICE_TOKEN=$(coppice token create --scope read) node app.mjs`,
    )
    .action((name: string | undefined, flags: CreateFlags, command: Command) => {
      for (const prefix of flags.prefix?.filter((each) => each.endsWith('*')) ?? [])
        note(`a prefix is no pattern: the names of this token begin with ${JSON.stringify(prefix)}, star included`)
      return changeAndPrint(command, (admin) =>
        admin.tokens.create({ id: name, scopes: flags.scope, prefixes: flags.prefix, expiresIn: flags.expires }),
      )
    })

  token
    .command('ls')
    .description('list the tokens of the group; nobody can list secrets')
    .action(async (_flags, command: Command) => {
      const settings = settingsFor(command)
      const tokens = await withAdmin(settings, TIMEOUT_MS, (admin) => admin.tokens.list())
      if (settings.output === 'json') printJson(tokens)
      else print(table(['name', 'scopes', 'prefixes', 'state', 'secrets'], tokens.map(rowOf)))
    })

  token
    .command('rotate')
    .description('give a token a second secret and print it; the one before goes on until the next rotation')
    .argument('<name>', 'of the token')
    .action((name: string, _flags, command: Command) => changeAndPrint(command, (admin) => admin.tokens.rotate(name)))

  token
    .command('revoke')
    .description('end a token; once this is done, no server accepts anything of it')
    .argument('<name>', 'of the token')
    .action(async (name: string, _flags, command: Command) => {
      const settings = settingsFor(command)
      const revoked = await withAdmin(settings, TIMEOUT_MS, (admin) => admin.tokens.revoke(name))
      if (settings.output === 'json') printJson(revoked)
      else print(`token ${revoked.id} is revoked`)
    })
}

async function changeAndPrint(
  command: Command,
  change: (admin: AdminClient) => Promise<{ readonly secret: string; readonly token: TokenInfo }>,
): Promise<void> {
  const settings = settingsFor(command)
  const { secret, token, url } = await withAdmin(settings, TIMEOUT_MS, async (admin) => {
    const changed = await change(admin)
    return { ...changed, url: await urlNow(settings, admin) }
  })
  if (settings.output === 'json') return printJson({ ...token, token: secret, url })
  note(`programs reach the cluster by COPPICE_URL='${url}'`)
  // Alone on stdout, so that a script can take it.
  note(`token ${token.id}; keep the secret, for nobody can tell it again:`)
  print(secret)
}

/** What "coppice init" printed names the first machine alone. */
async function urlNow(settings: Settings, admin: AdminClient): Promise<string> {
  const { state } = await admin.getGroup()
  const addresses = state.configServers.map(({ address }) => address)
  return urlOf(addresses, { rootFingerprints: settings.ca ?? credentialsIn(settings.data)?.rootFingerprints ?? [] })
}

function oneMore(text: string, before: readonly string[] = []): string[] {
  return [...before, text]
}

function scopesOption(text: string): Scope[] {
  return text.split(',').map((part) => {
    const scope = OF_PROGRAMS.find((each) => each === part.trim())
    if (scope !== undefined) return scope
    throw new InvalidArgumentError(`"${part}" is none of ${OF_PROGRAMS.join(', ')}.`)
  })
}

function rowOf(token: TokenInfo): (string | number)[] {
  const { id, scopes, prefixes, secrets } = token
  return [id, scopes.join(','), prefixes.length === 0 ? 'all' : prefixes.join(' '), stateOf(token), secrets]
}

function stateOf({ revoked, expiresInMs, usesLeft }: TokenInfo): string {
  if (revoked) return 'revoked'
  if (expiresInMs === 0) return 'expired'
  if (usesLeft === 0) return 'used up'
  const ends = expiresInMs === null ? '' : `, ends in ${rough(expiresInMs)}`
  return usesLeft === null ? `good${ends}` : `good for ${usesLeft} uses${ends}`
}

function rough(ms: number): string {
  const [unit, unitMs] = UNITS.find(([, each]) => ms >= 2 * each) ?? UNITS[3]
  return `${Math.round(ms / unitMs)}${unit}`
}
