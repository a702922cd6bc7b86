// coppice run: starts the servers of a host that `init` or `join` has set up.
import { resolve } from 'node:path'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import { FencedError, readMachine, runHost, withDirectory } from '@coppice/server/internal/host'
import type { MachineServer } from '@coppice/server/internal/host'
import type { Command } from 'commander'
import { settingsFor } from '../../base/context.ts'
import { namedAddresses } from '../../base/options.ts'
import { print, printJson } from '../../base/output.ts'
import { movedTo, withPeers } from '../../host/new-machine.ts'
import { placeOption } from '../../host/place.ts'
import type { Place } from '../../host/place.ts'
import { addServerSettings } from '../../settings/flags.ts'
import { hostSettingsOf, unsetOption } from '../../settings/host-settings.ts'

export function addRun(program: Command): void {
  const runCommand = program
    .command('run')
    .description('run the servers of this host, as set up by "init" or "join"')
    .option('--listen <host>', 'the new address of this host, if it has changed', placeOption)
    .option(
      '--peers <id=host:port,…>',
      'the new addresses of the config servers, if all of them have changed',
      namedAddresses,
    )
    .option('--unset <name,…>', 'remove stored server settings, such as backup-to', unsetOption)
    .addHelpText(
      'after',
      `
Use the same command in the unit file of every host. DATA/machine.json records which servers the host runs. The host
stores the flags of most server settings, so that later starts need not repeat them.

Examples:
  coppice run --data /var/lib/coppice
  coppice run --data /var/lib/coppice --listen 10.1.0.1 --peers c1=10.1.0.1:7101,c2=10.1.0.2:7101,c3=10.1.0.3:7101`,
    )
    .action(async (flags: { listen?: Place; peers?: MachineServer[] }, command: Command) => {
      const settings = settingsFor(command, 'host')
      const dataDir = resolve(settings.data)
      const known = readMachine(dataDir)
      if (known === undefined)
        throw new ExitError(
          EXIT.notFound,
          `${dataDir} is not the data directory of a host in a cluster; set it up with "coppice init" or "coppice join", or give the host's data directory with --data`,
        )
      const moved = flags.listen === undefined ? known : movedTo(flags.listen, known)
      const machine = flags.peers === undefined ? moved : await withPeers(flags.peers, moved, dataDir)
      const { runOptions, save } = await hostSettingsOf(command, settings, known)
      const whenReady = (): void => {
        const { configServers, configServer, replica } = machine
        const ids = [...configServers.filter(({ id }) => id === configServer.id), replica].map(({ id }) => id)
        if (settings.output === 'json') printJson({ running: ids })
        else print(`running: ${ids.join(', ')}`)
      }
      const run = (): Promise<void> => runHost(dataDir, save(machine), { ...runOptions, isNew: false, whenReady })
      await withDirectory(dataDir, 'coppice run', run).catch(async (error: unknown) => {
        // Each start repeats the report, but systemd does not restart a fenced host. The directory is unlocked by now.
        if (error instanceof FencedError && process.env['COPPICE_KEEP_REPORTING'] === 'true')
          await error.untilReported()
        throw error
      })
    })
  addServerSettings(runCommand)
}
