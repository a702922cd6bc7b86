// coppice run: starts the servers of a host that `init` or `join` has set up.
import { resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import { FencedError, readMachine, runHost, withDirectory, writeMachine } from '@coppice/server/internal/host'
import type { MachineServer } from '@coppice/server/internal/host'
import type { Command } from 'commander'
import { COMMAND_FILE } from '../../base/command-file.js'
import { settingsFor } from '../../base/context.js'
import { logLevelOption, namedAddresses, type LogLevel } from '../../base/options.js'
import { print, printJson } from '../../base/output.js'
import { addTlsOptions, checkTlsSettings, withTlsVersion } from '../../security/tls-options.js'
import { addMachineOptions, withMachines } from '../../host/machine-options.js'
import { movedTo, withPeers } from '../../host/new-machine.js'
import { placeOption } from '../../host/place.js'
import type { Place } from '../../host/place.js'

export function addRun(program: Command): void {
  addTlsOptions(addMachineOptions(program.command('run')))
    .description('run the servers of this host, as set up by "init" or "join"')
    .option('--listen <host>', 'the new address of this host, if it has changed', placeOption)
    .option(
      '--peers <id=host:port,…>',
      'the new addresses of the config servers, if all of them have changed',
      namedAddresses,
    )
    .option('--log-level <level>', 'log level of the servers (default: info, or warn on a terminal)', logLevelOption)
    .addHelpText(
      'after',
      `
Use the same command in the unit file of every host. DATA/machine.json records which servers the host runs.

Examples:
  coppice run --data /var/lib/coppice
  coppice run --data /var/lib/coppice --listen 10.1.0.1 --peers c1=10.1.0.1:7101,c2=10.1.0.2:7101,c3=10.1.0.3:7101`,
    )
    .action(async (flags: { listen?: Place; peers?: MachineServer[]; logLevel?: LogLevel }, command: Command) => {
      const settings = settingsFor(command)
      await checkTlsSettings(settings, command)
      const dataDir = resolve(settings.data)
      const known = readMachine(dataDir)
      if (known === undefined)
        throw new ExitError(
          EXIT.notFound,
          `${dataDir} is not the data directory of a host in a cluster; set it up with "coppice init" or "coppice join", or give the host's data directory with --data`,
        )
      const moved = flags.listen === undefined ? known : movedTo(flags.listen, known)
      const machine = withTlsVersion(
        withMachines(flags.peers === undefined ? moved : withPeers(flags.peers, moved), command.opts()),
        command,
      )
      const whenReady = (): void => {
        const { configServers, configServer, replica } = machine
        const ids = [...configServers.filter(({ id }) => id === configServer.id), replica].map(({ id }) => id)
        if (settings.output === 'json') printJson({ running: ids })
        else print(`running: ${ids.join(', ')}`)
      }
      const options = {
        logLevel: flags.logLevel,
        holdVersion: settings.holdVersion,
        tls: settings,
        isNew: false,
        whenReady,
      }
      await withDirectory(dataDir, 'coppice run', () => {
        // A unit file may repeat its options at every start, also when the disk is full.
        if (!isDeepStrictEqual(machine, known)) writeMachine(dataDir, machine)
        return runHost(dataDir, machine, { ...options, commandFile: COMMAND_FILE })
      }).catch(async (error: unknown) => {
        // Each start repeats the report, but systemd does not restart a fenced host. The directory is unlocked by now.
        if (error instanceof FencedError && process.env['COPPICE_KEEP_REPORTING'] === 'true')
          await error.untilReported()
        throw error
      })
    })
}
