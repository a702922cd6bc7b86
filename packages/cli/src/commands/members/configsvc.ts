// coppice configsvc: adds, removes and replaces config servers of a running cluster, one at a time
// (PROTOCOL P6).
import { randomBytes } from 'node:crypto'
import { DEFAULT_GROUP } from '@coppice/protocol'
import type { ConfigServerChange, ConfigState } from '@coppice/protocol'
import { printedCommand, ExitError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor, withAdmin } from '../../base/context.ts'
import { idOption, namedAddress } from '../../base/options.ts'
import { print, printJson, table } from '../../base/output.ts'
import { advising } from '../../change/unknown-outcome.ts'

const DEFAULT_TIMEOUT_MS = 30_000
const advice = (): string =>
  `The change may still be in progress: "${printedCommand('status')}" shows the config servers, and running the same command again continues it`

export function addConfigsvc(program: Command): void {
  const configsvc = program
    .command('configsvc')
    .description('change the config servers of a running cluster')
    .addHelpText(
      'after',
      `
First start the new config server with --join, an empty data directory, and an id that no config server has had before.
It is added once it has caught up. Then the server that it replaces leaves, and "coppice status" shows that it can be
stopped. The cluster keeps serving meanwhile. If the command is interrupted or times out, run it again: it continues
where it stopped.

Example:
  coppice server configsvc --id c4 --listen 10.0.0.9:7101 --join 10.0.0.1:7101,10.0.0.2:7101 --data /var/lib/coppice/c4
  coppice configsvc replace c1 --with c4=10.0.0.9:7101 --config 10.0.0.1:7101,10.0.0.2:7101`,
    )
  configsvc
    .command('replace')
    .description('replace a config server with a new one')
    .argument('<old-id>', 'the config server to remove; it may be down', idOption)
    .requiredOption(
      '--with <id=host:port>',
      'the new config server, started with "coppice server configsvc --join"',
      namedAddress,
    )
    .action(async (remove: string, flags: { with: { id: string; address: string } }, command: Command) =>
      change(command, { add: flags.with, remove }),
    )
  configsvc
    .command('add')
    .description('add a config server; an even number tolerates no more failures than one less')
    .argument('<id=host:port>', 'the new config server, started with "coppice server configsvc --join"', namedAddress)
    .action(async (add: { id: string; address: string }, _flags, command: Command) =>
      change(command, { add, remove: null }),
    )
  configsvc
    .command('remove')
    .description('remove a config server')
    .argument('<id>', 'the config server to remove; it may be down', idOption)
    .action(async (remove: string, _flags, command: Command) => change(command, { add: null, remove }))
}

async function change(command: Command, asked: ConfigServerChange): Promise<void> {
  if (asked.add?.id === asked.remove)
    throw new ExitError(
      EXIT.usage,
      `--with: ${asked.remove} is the server that is being replaced; the new config server needs a new id`,
    )
  const settings = { ...settingsFor(command), group: DEFAULT_GROUP }
  await withAdmin(settings, DEFAULT_TIMEOUT_MS, async (admin) => {
    const before = (await admin.getGroup()).state
    if (asked.remove !== null && !isKnown(before, asked.remove)) {
      const present = before.configServers.map(({ id }) => id).join(', ')
      throw new ExitError(EXIT.notFound, `there is no config server ${asked.remove}; the config servers are ${present}`)
    }
    const result = await admin.changeConfigServers(asked, randomBytes(16).toString('hex')).catch(advising(advice()))
    if (!result.ok) throw new ExitError(EXIT.conditionNotMet, result.message)
    const { configServers } = (await admin.getGroup()).state
    const servers = configServers.map(({ id, address }) => ({ id, address }))
    if (settings.output === 'json') return printJson({ configServers: servers, message: result.message })
    print(
      table(
        ['id', 'address'],
        servers.map(({ id, address }) => [id, address]),
      ),
    )
  })
}

function isKnown(s: ConfigState, id: string): boolean {
  return s.configServers.some((c) => c.id === id) || s.formerConfigServers.includes(id)
}
