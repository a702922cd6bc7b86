// coppice import: copies a running etcd cluster into the group.
import { existsSync, statSync } from 'node:fs'
import type { EtcdImport, EtcdSource } from '@coppice/etcd-api'
import { CoppiceError, parseHostPort } from '@coppice/protocol'
import { printedCommand, ExitError, EXIT, shellWord, askServers } from '@coppice/server/internal/base'
import { fetchClientTrust } from '@coppice/server/internal/security'
import type { Command } from 'commander'
import { settingsFor, withAdmin, withDb } from '../../base/context.ts'
import { httpWayTo } from '../../base/http-way.ts'
import { operatorOf } from '../../base/operator.ts'
import { note, print, printJson } from '../../base/output.ts'
import type { Settings } from '../../base/settings.ts'
import { readKeyFile, readText } from '../../base/text-file.ts'
import { warn } from '../../base/warnings.ts'

const TIMEOUT_MS = 60_000
const SOURCE_URL = /^(etcds?):\/\/(?:([^:@/]+)(?::([^/]*))?@)?([^@/?#]+)\/?$/

interface ImportFlags {
  readonly from: string
  readonly fromCacert?: string
  readonly fromCert?: string
  readonly fromKey?: string
  readonly fromPasswordFile?: string
  readonly passwords?: string
  readonly allowOpen?: boolean
}

export function addImport(program: Command): void {
  program
    .command('import')
    .description('copy the keys, leases, users and roles of a running etcd cluster into an empty group')
    .requiredOption('--from <url>', 'etcd://[USER@]HOST:PORT[,HOST:PORT…], or etcds:// for TLS')
    .option('--from-password-file <file>', "the first line is that user's password; - reads stdin")
    .option('--from-cacert <file>', "the CA of etcd's certificates; turns on TLS")
    .option('--from-cert <file>', 'a client certificate for etcd; turns on TLS')
    .option('--from-key <file>', 'the private key of that certificate')
    .option('--passwords <file>', "the passwords of etcd's users, as lines of the form USER:PASSWORD")
    .option(
      '--allow-open',
      'import from an etcd with logins or client certificates, although this cluster is not secured',
    )
    .addHelpText(
      'after',
      `
The copy shows etcd at one revision. Stop its writers first: the exit code is 8 if etcd was written during the import.
Keys keep their revisions, versions and leases, and each lease starts with its full TTL. The group continues above
etcd's revision, and clients that resume a watch from an earlier one are told that it was compacted.
Users and roles are copied into a secured cluster. etcd does not give out passwords, so supply them with --passwords.
Given a snapshot file, --from prints the commands that import it.

For an etcd on this host, without TLS: coppice import --from etcd://127.0.0.1:2379`,
    )
    .action(async (flags: ImportFlags, command: Command) => {
      const settings = settingsFor(command)
      if (flags.fromPasswordFile === '-' && flags.passwords === '-')
        throw new ExitError(EXIT.usage, 'only one of --from-password-file and --passwords can read stdin')
      const source = await sourceOf(flags)
      const { importFromEtcd } = await import('@coppice/etcd-api')
      const passwords = flags.passwords === undefined ? new Map() : readPasswords(flags.passwords)
      const beforeProtectedCopy = flags.allowOpen === true ? undefined : () => requireSecured(settings)
      const done = await withDb(settings, TIMEOUT_MS, (db) =>
        withAdmin(settings, TIMEOUT_MS, ({ tokens }) =>
          importFromEtcd(db.clerk, source, { tokens, passwords, beforeProtectedCopy }),
        ),
      )
      const { keys, leases, sourceRevision, laterRevisions, revision } = done
      if (settings.output === 'json') printJson(done)
      else
        print(
          `imported ${keys} keys and ${leases} leases as of revision ${sourceRevision}; the revision is now ${revision}`,
        )
      noteUsers(done)
      if (done.sourceRequiresCertificate) await noteCertificates(settings)
      if (laterRevisions === 0) return
      note(`etcd wrote ${laterRevisions} more revisions during the import, which the copy does not have`)
      process.exitCode = EXIT.incomplete
    })
}

/** A cluster that is still being secured serves clients without a token, too. */
async function requireSecured(settings: Settings): Promise<void> {
  const { servers } = await withAdmin(settings, TIMEOUT_MS, (admin) => admin.getConfig())
  const { answers } = await askServers(servers, '/door', await httpWayTo(settings))
  if (answers.length > 0 && answers.every(({ value }) => value.door === 'closed')) return
  throw new CoppiceError(
    `nothing was copied, because etcd protects its keys, and this cluster would show them to everybody. Run "${printedCommand('secure')}" first, or add --allow-open`,
    { code: 'CONFLICT', outcome: 'not-applied' },
  )
}

/** A password is everything after the first colon, including spaces. Errors do not repeat a line, which may be secret. */
function readPasswords(file: string): Map<string, string> {
  const passwords = new Map<string, string>()
  for (const [i, line] of readText(file).split('\n').entries()) {
    if (line.trim() === '' || line.startsWith('#')) continue
    const [, name, password] = /^([^:]+):(.+)$/s.exec(line) ?? []
    if (name === undefined) throw new ExitError(EXIT.usage, `line ${i + 1} of ${file} is not of the form USER:PASSWORD`)
    if (passwords.has(name))
      throw new ExitError(EXIT.usage, `line ${i + 1} of ${file} repeats the user ${quoted([name])}`)
    passwords.set(name, password!)
  }
  return passwords
}

function quoted(names: readonly string[]): string {
  return names.map((name) => JSON.stringify(name)).join(', ')
}

function noteUsers({ users, roles, withoutPassword, withOtherPassword, notCopied, whyNotCopied }: EtcdImport): void {
  if (users.length + roles.length > 0) note(`imported ${users.length} users and ${roles.length} roles`)
  if (withoutPassword.length > 0) {
    note(`No password was supplied for ${quoted(withoutPassword)}.`)
    note('Such a user needs a client certificate, or a password from "etcdctl user passwd NAME".')
  }
  if (withOtherPassword.length > 0) {
    warn(`etcd refuses the supplied password of ${quoted(withOtherPassword)}.`)
    note('Such a user now has the supplied password. If it is wrong, correct it with "etcdctl user passwd NAME".')
  }
  const parts = Object.entries(notCopied).flatMap(([kind, names]) => {
    if (names === null) return `the ${kind}, which only etcd's role root may list`
    return names.length === 0 ? [] : `the ${kind} ${quoted(names)}`
  })
  if (parts.length === 0) return
  note(`Not copied: ${parts.join('; ')}.`)
  if (whyNotCopied !== null) note(`To copy them: ${whyNotCopied}.`)
}

/** For an etcd that refuses clients without a certificate. */
async function noteCertificates(settings: Settings): Promise<void> {
  const { state } = await withAdmin(settings, TIMEOUT_MS, (admin) => admin.getGroup())
  const trust = await fetchClientTrust(
    operatorOf(settings),
    state.servers.map(({ address }) => address),
  )
  if (trust?.requiresCertificate === true && trust.cas !== '') return
  warn('etcd requires a client certificate, and this cluster does not. To require one, secure the cluster and run:')
  note(`  ${printedCommand('certs client-ca --add FILE --require')}    with the file of etcd's --trusted-ca-file`)
}

/** etcd's files have a private format, so only etcd can read them. */
function refuseFiles(path: string): void {
  if (!existsSync(path)) return
  const file = statSync(path).isDirectory()
    ? `${shellWord(`${path}/member/snap/db`)} --skip-hash-check`
    : shellWord(path)
  const url = 'http://127.0.0.1:23790'
  note(`  etcdctl snapshot restore ${file} --data-dir etcd-copy`)
  note(
    `  etcd --data-dir etcd-copy --listen-client-urls ${url} --advertise-client-urls ${url} --listen-peer-urls http://127.0.0.1:23800 &`,
  )
  note(`  etcdctl --endpoints ${url} --dial-timeout 5m --command-timeout 5m endpoint health`)
  note(`  ${printedCommand('import --from etcd://127.0.0.1:23790')}`)
  throw new ExitError(
    EXIT.usage,
    '--from must be a running etcd, not a snapshot file or a data directory. The commands above start a temporary etcd and import from it. ' +
      'A data directory may lack the last writes unless its etcd has stopped cleanly. ' +
      'With etcd 3.6, restore with etcdutl. If authentication was enabled, write etcd://root@… and add --from-password-file',
  )
}

async function sourceOf({ from, fromCacert, fromCert, fromKey, fromPasswordFile }: ImportFlags): Promise<EtcdSource> {
  refuseFiles(from.replace(/^file:\/\//, ''))
  const [, scheme, name, password, hosts = ''] = SOURCE_URL.exec(from.trim()) ?? []
  const endpoints = hosts.split(',').map((host) => (/:\d+$/.test(host) ? host : `${host}:2379`))
  // The URL may hold a password, so the error does not repeat it.
  if (scheme === undefined || endpoints.some((endpoint) => parseHostPort(endpoint) === undefined))
    throw new ExitError(
      EXIT.usage,
      '--from must be etcd://HOST:PORT[,HOST:PORT…], with etcds:// in place of etcd:// for TLS',
    )
  if ((fromCert === undefined) !== (fromKey === undefined))
    throw new ExitError(EXIT.usage, '--from-cert and --from-key must be given together')
  const [ca, cert, key] = [fromCacert, fromCert, fromKey].map((file) =>
    file === undefined ? undefined : readKeyFile(file),
  )
  await checkTlsFiles(ca, cert, key)
  const tls = scheme === 'etcds' || ca !== undefined || cert !== undefined ? { ca, cert, key } : undefined
  return { endpoints, tls, user: userOf(name, password, fromPasswordFile) }
}

/** `name` and `password` are parts of the URL. */
function userOf(name?: string, password?: string, file?: string): EtcdSource['user'] {
  if (name === undefined && file === undefined) return undefined
  if (name === undefined || (password === undefined) === (file === undefined))
    throw new ExitError(EXIT.usage, 'to log in, write --from etcd://USER@HOST:PORT and add --from-password-file FILE')
  return { name: unescaped(name), password: file === undefined ? unescaped(password!) : readText(file).split('\n')[0]! }
}

async function checkTlsFiles(ca?: string, cert?: string, key?: string): Promise<void> {
  const { certificateProblem, keyProblem, orderProblem, pairProblem } = await import('@coppice/runtime/server')
  const check = (flag: string, problem: string | undefined): void => {
    if (problem !== undefined) throw new ExitError(EXIT.usage, `the file of ${flag} cannot be used: ${problem}`)
  }
  if (ca !== undefined) check('--from-cacert', certificateProblem(ca))
  if (cert === undefined || key === undefined) return
  check('--from-cert', certificateProblem(cert))
  check('--from-key', keyProblem(key))
  check('--from-cert', orderProblem(cert, key) ?? pairProblem(cert, key))
}

function unescaped(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    throw new ExitError(
      EXIT.usage,
      'the user or password in --from has an invalid %-escape: write a percent sign as %25',
    )
  }
}
