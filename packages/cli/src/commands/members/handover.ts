// coppice handover: makes a member the primary; the members stay.
import { randomBytes } from 'node:crypto'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor, withAdmin } from '../../base/context.ts'
import { print, printJson } from '../../base/output.ts'
import { advising, seeEpochs } from '../../change/unknown-outcome.ts'

const DEFAULT_TIMEOUT_MS = 30_000

export function addHandover(program: Command): void {
  program
    .command('handover <server>')
    .description('make this member the primary, without changing the members')
    .addHelpText(
      'after',
      `
The old primary stops admitting writes, commits those in flight, and redirects clients to the new primary, which holds
their requests until it takes over. Writes typically pause for tens of milliseconds, and no call fails.
"coppice epochs" shows the pause.

Example:
  coppice handover r2`,
    )
    .action(async (server: string, _flags, command: Command) => {
      const settings = settingsFor(command)
      await withAdmin(settings, DEFAULT_TIMEOUT_MS, async (admin) => {
        const { state } = await admin.getGroup()
        const known = state.servers.map(({ id }) => id)
        if (!known.includes(server))
          throw new ExitError(
            EXIT.notFound,
            `no replica named ${server} has registered; known: ${known.sort().join(', ')}`,
          )
        const result = await admin.handover(server, randomBytes(16).toString('hex')).catch(advising(seeEpochs()))
        if (!result.ok) throw new ExitError(EXIT.conditionNotMet, result.message)
        if (settings.output === 'json') printJson({ epoch: result.epoch, primary: server, message: result.message })
        else print(`epoch ${result.epoch}: ${server} is primary`)
      })
    })
}
