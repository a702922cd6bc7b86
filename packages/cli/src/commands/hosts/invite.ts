// coppice invite: prints a new join line, for use after the one from `init` has expired.
import { resolve } from 'node:path'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import { adminOf, readMachine } from '@coppice/server/internal/host'
import { newJoinLine, urlOf, credentialsIn } from '@coppice/server/internal/security'
import type { Command } from 'commander'
import { settingsOf } from '../../base/settings.ts'
import { countOption, durationOption } from '../../base/options.ts'
import { print, printJson } from '../../base/output.ts'
import { reachOwnServers } from '../../host/own-servers.ts'

interface InviteFlags {
  readonly machines?: number
  readonly expires?: number
}

export function addInvite(program: Command): void {
  program
    .command('invite')
    .description('print a new line for "coppice join"; run it on a host of the cluster')
    .option('--machines <n>', 'the number of hosts that may join with it (default: 8)', countOption(1))
    .option('--expires <duration>', 'how long the line is valid (default: 24h)', durationOption)
    .addHelpText('after', '\nExample:\n  coppice invite --machines 1 --data /var/lib/coppice')
    .action(async (flags: InviteFlags, command: Command) => {
      // Here --machines is a number of hosts, and not the setting that names a directory of state machines.
      const settings = settingsOf(
        { ...command.optsWithGlobals(), machines: undefined },
        process.env,
        process.cwd(),
        'host',
      )
      const dataDir = resolve(settings.data)
      const machine = readMachine(dataDir)
      const credentials = credentialsIn(dataDir)
      if (machine === undefined || credentials === undefined)
        throw new ExitError(
          EXIT.notFound,
          `${dataDir} is not the data directory of a host in a secured cluster; set --data to the directory that "coppice init" or "coppice join" created`,
        )
      await reachOwnServers(settings)
      using admin = await adminOf(dataDir, machine)
      const { configServers } = (await admin.getGroup()).state
      const url = urlOf(
        configServers.map(({ address }) => address),
        credentials,
      )
      const join = await newJoinLine(admin, url, { machines: flags.machines, expiresIn: flags.expires })
      if (settings.output === 'json') printJson({ join, url })
      else print(join)
    })
}
