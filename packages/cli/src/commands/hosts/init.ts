// coppice init: sets up the first host of a new, secured cluster.
import { join, resolve } from 'node:path'
import type { ClusterSize } from '@coppice/protocol'
import { DEFAULT_CLUSTER_SIZE } from '@coppice/protocol/internal/helpers'
import type { AdminClient } from '@coppice/clerk'
import { printedCommand, ExitError, EXIT, messageOf } from '@coppice/server/internal/base'
import { refuseSecondSetup, refuseUsed, runHost, withDirectory } from '@coppice/server/internal/host'
import { beginHostRestore, discardUnfinishedRestore, endHostRestore } from '@coppice/server/internal/host'
import { FIRST_SERVERS, hasUnfinishedRestore } from '@coppice/server/internal/host'
import { certify, applicationToken, firstToken, newJoinLine, urlOf } from '@coppice/server/internal/security'
import { Option, type Command } from 'commander'
import { settingsFor } from '../../base/context.ts'
import { countOption, sizeOption, KEEP_EXPIRED } from '../../base/options.ts'
import { note, print, printJson } from '../../base/output.ts'
import { loopbackProblem } from '../../host/address-proof.ts'
import { newMachine } from '../../host/new-machine.ts'
import { hostsOf, placeOption, refuseTakenPlace } from '../../host/place.ts'
import type { Place } from '../../host/place.ts'
import { addServerSettings } from '../../settings/flags.ts'
import { hostSettingsOf } from '../../settings/host-settings.ts'
import { keepingHold, keptHold } from '../../settings/kept-hold.ts'

interface InitFlags {
  readonly listen: Place
  readonly size?: ClusterSize
  readonly restore?: string[]
  readonly above?: number
  readonly keepExpired?: boolean
  readonly force?: boolean
  readonly yes?: boolean
}

export function addInit(program: Command): void {
  const initCommand = program
    .command('init')
    .description('set up the first host of a new cluster, and run its servers')
    .requiredOption(
      '--listen <host>',
      'the address at which others reach this host; use HOST:PORT for ports other than 7101 and 7111',
      placeOption,
    )
    .addOption(
      new Option('--size <n>', 'the number of hosts that vote and hold the data: 1, 3, 5 or 7 (default: 3)')
        .argParser(sizeOption)
        .conflicts('restore'),
    )
    .option(
      '--restore <file>',
      'start from a backup file: a path, s3://BUCKET/KEY, a directory of scheduled backups, or - for stdin; may be repeated',
      (path: string, before: string[] = []) => [...before, path],
    )
    .option('--identity <file>', 'the private key of an encrypted backup file')
    .option('--cluster <id>', 'the history to take from a directory of backups that holds several')
    .option('--above <index>', 'with --restore: the highest index that any client may have seen', countOption(0))
    .option(...KEEP_EXPIRED)
    .option('--force', 'with --restore: go ahead although the old cluster still answers')
    .option('--yes', 'with --restore: do not ask before the URL of applications changes')
    .addHelpText(
      'after',
      `
The command creates the cluster's certificate authority. It prints the line that other hosts need for "coppice join"
(valid for 24 hours and 8 hosts), the cluster's URL, a token for administrators and a token for applications.
Afterwards, start the host with "coppice run".

Examples:
  coppice init --listen 10.0.0.1
  coppice init --listen 10.0.0.1 --data /var/lib/coppice -o json | jq -r .join
  coppice init --listen 10.0.0.1 --restore monday.backup`,
    )
    .action(async (flags: InitFlags, command: Command) => {
      const settings = settingsFor(command, 'host')
      const { runOptions, save } = await hostSettingsOf(command, settings)
      const dataDir = resolve(settings.data)
      if (!hasUnfinishedRestore(dataDir)) refuseSecondSetup(dataDir)
      await withDirectory(dataDir, 'coppice init', async () => {
        discardUnfinishedRestore(dataDir)
        refuseUsed(dataDir)
        const { listen } = flags
        await refuseTakenPlace(listen, settings.bind)
        const machine = newMachine(listen, FIRST_SERVERS)
        let formats: readonly string[] = []
        if (flags.restore !== undefined) {
          const { restoreHost } = await import('@coppice/server/internal/backup/operations')
          beginHostRestore(dataDir)
          formats = await restoreHost(
            settings,
            dataDir,
            { ...machine, zone: settings.zone },
            { ...flags, paths: flags.restore },
          ).catch((error: unknown) => {
            discardUnfinishedRestore(dataDir)
            throw error
          })
        }
        const hosts = hostsOf(listen, settings.bind)
        const problem = await loopbackProblem(hosts[0]!, settings.bind)
        if (problem !== undefined) note(`warning: no host can join yet, because ${problem} with "coppice run"`)
        const [credentials] = await certify(
          [
            { role: 'config', id: 'c1', hosts, dataDir: join(dataDir, 'c1') },
            { role: 'replica', id: 'r1', hosts, dataDir: join(dataDir, 'r1') },
          ],
          'closed',
          settings.tlsSan,
        )
        const host = save(machine)
        endHostRestore(dataDir)
        await runHost(dataDir, host, {
          ...keepingHold(runOptions, keptHold(settings, formats)),
          isNew: true,
          whenReady: async (admin) => {
            const url = urlOf([listen.configServer], credentials!)
            // A restored cluster has its size already.
            const size = flags.restore === undefined ? (flags.size ?? DEFAULT_CLUSTER_SIZE) : undefined
            const lines = await linesFor(admin, url, size)
            if (settings.output === 'json') return printJson(lines)
            note('On each other host, run "coppice join" and paste this line (valid for 24 hours and 8 hosts):')
            print(lines.join)
            if (lines.token !== undefined) {
              note('For administrators only (this token can change members and tokens, and never expires):')
              print(`COPPICE_URL='${lines.url}' COPPICE_TOKEN='${lines.token}'`)
              note('For applications (this token can read, write and lock):')
              print(`COPPICE_URL='${lines.url}' COPPICE_TOKEN='${lines.appToken}'`)
            } else {
              note('For applications:')
              print(`COPPICE_URL='${lines.url}'`)
              note('The tokens in the backup remain valid.')
            }
          },
        })
      })
    })
  addServerSettings(initCommand)
}

async function linesFor(
  admin: AdminClient,
  url: string,
  size: ClusterSize | undefined,
): Promise<{ join: string; url: string; token?: string; appToken?: string }> {
  try {
    const join = await newJoinLine(admin, url)
    if (size !== undefined) {
      const { ok, message } = await admin.setSize(size, 'init-size')
      if (!ok) throw new Error(message)
    }
    // `token` is undefined if a restored cluster already has its first token.
    const token = await firstToken(admin)
    return { join, url, ...(token === undefined ? {} : { token, appToken: await applicationToken(admin) }) }
  } catch (error) {
    const next = `start it with "${printedCommand('run')}", set its size with "coppice size", then get a join line with "${printedCommand('invite')}" and tokens with "coppice token create"`
    throw new ExitError(EXIT.error, `${messageOf(error)}. The host was set up despite this error: ${next}`)
  }
}
