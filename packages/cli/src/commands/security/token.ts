// coppice token: manages the access tokens of a secured cluster.
import { SCOPES, type Scope, type TokenInfo, type TokenUsage } from '@coppice/protocol'
import { ExitError, EXIT, shellWord } from '@coppice/server/internal/base'
import {
  createToken,
  groupsToCover,
  revokeToken,
  rotateToken,
  createCertificateToken,
  currentUrl,
  listTokens,
  reissueCertificate,
  type ChangedToken,
  type CertificateToken,
} from '@coppice/server/internal/security'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { settingsFor } from '../../base/context.ts'
import { operatorOf } from '../../base/operator.ts'
import { durationOption, idOption } from '../../base/options.ts'
import { bytesText, note, print, printJson, table } from '../../base/output.ts'
import type { Settings } from '../../base/settings.ts'

/** The scopes that users can request. Only `init` and `invite` create tokens with the scope `join`. */
const OF_PROGRAMS = SCOPES.filter((scope) => scope !== 'join')
const USAGE_HEADINGS = ['requests', 'bytes', 'sessions', 'watches', 'idempotency keys']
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
  readonly certificate?: string
  readonly groups?: readonly string[]
  readonly allGroups?: boolean
}

export function addToken(program: Command): void {
  const token = program.command('token').description('manage the access tokens of a secured cluster')

  token
    .command('create')
    .description('create a token and print its secret, which is shown only once')
    .argument('[name]', 'the name under which it is listed and revoked (default: a random one)')
    .requiredOption('--scope <scope,…>', `its permissions: ${OF_PROGRAMS.join(', ')}`, scopesOption)
    .option(
      '--prefix <text>',
      'limit it to keys, locks and elections with this prefix; may be repeated (default: all)',
      oneMore,
    )
    .option('--expires <duration>', 'its lifetime: 12h, 90d (default: unlimited)', durationOption)
    .option('--groups <name,…>', 'the groups that it covers (default: the one of --group)', groupsOption)
    .addOption(new Option('--all-groups', 'cover all groups that exist now').conflicts('groups'))
    .addOption(
      new Option(
        '--certificate <dir>',
        'write a client certificate for the etcd API there, instead of printing a secret',
      ).conflicts(['groups', 'allGroups']),
    )
    .addHelpText(
      'after',
      `
read: keys, watches, who holds a lock. write: keys; with a condition it needs read, too. lock: locks, elections and sessions.
admin: members, epochs and tokens. metrics: the metrics and status of servers, and no data.

Examples:
  coppice token create orders --scope read,write --prefix orders/ --expires 90d
  coppice token create shop --scope read,write --all-groups --expires 90d
  coppice token create prometheus --scope metrics > coppice.token
  COPPICE_TOKEN=$(coppice token create --scope read) node app.mjs`,
    )
    .action(async (name: string | undefined, flags: CreateFlags, command: Command) => {
      const operator = operatorOf(settingsFor(command))
      const wanted = { id: name, scopes: flags.scope, prefixes: flags.prefix ?? [], expiresIn: flags.expires }
      if (flags.certificate !== undefined)
        return printFiles(operator, await createCertificateToken(operator, wanted, flags.certificate))
      const groups = await groupsToCover(operator, flags.groups, flags.allGroups === true)
      await printSecret(operator, await createToken(operator, groups, wanted))
    })

  token
    .command('ls')
    .description('list the tokens of the group with their last use and what they hold; secrets cannot be listed')
    .addHelpText(
      'after',
      '\nrequests and bytes: the reads and writes that the members and standbys have received since they started, and their size.',
    )
    .action((_flags, command: Command) => list(settingsFor(command)))

  token
    .command('rotate')
    .description('give a token a new secret in all of its groups; the previous one stays valid until the next rotation')
    .argument('<name>', 'the name of the token')
    .option('--certificate <dir>', 'write a new client certificate for the token there, instead of printing a secret')
    .option(
      '--expires <duration>',
      'with --certificate: a new lifetime for the token, from now (default: unchanged)',
      durationOption,
    )
    .action(async (name: string, flags: Pick<CreateFlags, 'certificate' | 'expires'>, command: Command) => {
      const operator = operatorOf(settingsFor(command))
      if (flags.certificate !== undefined)
        return printFiles(operator, await reissueCertificate(operator, name, flags.expires, flags.certificate))
      if (flags.expires !== undefined) throw new ExitError(EXIT.usage, '--expires needs --certificate')
      const { failures, ...rotated } = await rotateToken(operator, name)
      await printSecret(operator, rotated)
      if (failures.length > 0)
        throw new ExitError(
          EXIT.outcomeUnknown,
          `the new secret may not be valid everywhere, so keep using the previous secret: ${failures.join('; ')}`,
        )
    })

  token
    .command('revoke')
    .description('revoke a token in all of its groups; when this returns, no server accepts it')
    .argument('<name>', 'the name of the token')
    .action(async (name: string, _flags, command: Command) => {
      const operator = operatorOf(settingsFor(command))
      const { token: revoked, groups, failures } = await revokeToken(operator, name)
      if (operator.output === 'json') printJson({ ...revoked, groups })
      else print(`token ${revoked.id} is revoked${groups.length === 1 ? '' : ` in ${groupsText(groups)}`}`)
      if (failures.length > 0)
        throw new ExitError(
          EXIT.outcomeUnknown,
          `the token may still be valid elsewhere, so repeat the command: ${failures.join('; ')}`,
        )
    })
}

async function printSecret(settings: Settings, { secret, token, groups }: ChangedToken): Promise<void> {
  const url = await currentUrl(operatorOf(settings), groups[0])
  if (settings.output === 'json') return printJson({ ...token, token: secret, url, groups })
  note(`applications reach the cluster with COPPICE_URL='${url}'`)
  note(`token ${token.id}, for ${groupsText(groups)}; store the secret now, because it cannot be shown again:`)
  // The secret is alone on stdout, so that a script can capture it.
  print(secret)
}

function printFiles(settings: Settings, { token, caFile, certFile, keyFile }: CertificateToken): void {
  if (settings.output === 'json') return printJson({ ...token, caFile, certFile, keyFile })
  note(`token ${token.id} was issued as a client certificate for etcd clients; kube-apiserver takes these flags:`)
  print(
    `--etcd-cafile=${shellWord(caFile)} --etcd-certfile=${shellWord(certFile)} --etcd-keyfile=${shellWord(keyFile)}`,
  )
}

async function list(settings: Settings): Promise<void> {
  const listed = await listTokens(operatorOf(settings))
  if (settings.output === 'json')
    return printJson(
      listed.map(({ token, usedAtMs, fingerprints, usage }) => ({
        ...token,
        lastUsed: usedAtMs === undefined ? null : new Date(usedAtMs).toISOString(),
        fingerprints,
        usage: usage ?? null,
      })),
    )
  const rows = listed.map(({ token, usedAtMs, usage }) => [
    ...rowOf(token),
    usedAtMs === undefined ? '-' : `${rough(Math.max(0, Date.now() - usedAtMs))} ago`,
    ...cellsOf(usage),
  ])
  print(table(['name', 'scopes', 'prefixes', 'state', 'secrets', 'last use', ...USAGE_HEADINGS], rows))
}

function groupsText(groups: readonly string[]): string {
  return `${groups.length === 1 ? 'group' : 'groups'} ${groups.join(', ')}`
}

function groupsOption(text: string): string[] {
  return text.split(',').map((name) => idOption(name.trim()))
}

function oneMore(text: string, before: readonly string[] = []): string[] {
  return [...before, text]
}

function scopesOption(text: string): Scope[] {
  return text.split(',').map((part) => {
    const scope = OF_PROGRAMS.find((each) => each === part.trim())
    if (scope !== undefined) return scope
    throw new InvalidArgumentError(`"${part}" is not a scope; use ${OF_PROGRAMS.join(', ')}.`)
  })
}

function rowOf(token: TokenInfo): (string | number)[] {
  const { id, scopes, prefixes, secrets } = token
  return [id, scopes.join(','), prefixes.length === 0 ? 'all' : prefixes.join(' '), stateOf(token), secrets]
}

function cellsOf(usage: TokenUsage | undefined): (string | number)[] {
  if (usage === undefined) return USAGE_HEADINGS.map(() => '-')
  return [usage.requests, bytesText(usage.bytes), usage.sessions, usage.watches, usage.idempotencyKeys]
}

function stateOf({ revoked, expiresInMs, usesLeft }: TokenInfo): string {
  if (revoked) return 'revoked'
  if (expiresInMs === 0) return 'expired'
  if (usesLeft === 0) return 'used up'
  const ends = expiresInMs === null ? '' : `, expires in ${rough(expiresInMs)}`
  return usesLeft === null ? `valid${ends}` : `valid for ${usesLeft} uses${ends}`
}

function rough(ms: number): string {
  const [unit, unitMs] = UNITS.find(([, each]) => ms >= 2 * each) ?? UNITS[3]
  return `${Math.round(ms / unitMs)}${unit}`
}
