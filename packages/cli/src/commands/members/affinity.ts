// coppice affinity: sets whether the primary follows the zone that most writes come from.
import { randomBytes } from 'node:crypto'
import { DEFAULT_AFFINITY } from '@coppice/protocol'
import { printedCommand, ExitError, EXIT } from '@coppice/server/internal/base'
import { Argument } from 'commander'
import type { Command } from 'commander'
import { settingsFor, withAdmin } from '../../base/context.ts'
import { AFFINITY_MODES } from '../../base/options.ts'
import type { AffinityMode } from '../../base/options.ts'
import { print, printJson } from '../../base/output.ts'
import { advising } from '../../change/unknown-outcome.ts'

const DEFAULT_TIMEOUT_MS = 30_000
const { windowMs, pauseMs, operatorMs } = DEFAULT_AFFINITY

export function addAffinity(program: Command): void {
  program
    .command('affinity')
    .description('set whether the primary moves to the zone that most writes come from')
    .addArgument(new Argument('<mode>', 'auto moves the primary; off leaves it where it is').choices(AFFINITY_MODES))
    .addHelpText(
      'after',
      `
With auto, the primary hands over to a member in a zone that has sent at least twice as many writes as the primary's
zone for ${windowMs / 1_000} s. This happens at most once in ${pauseMs / 1_000} s, and not within ${operatorMs / 60_000} minutes of an operator's handover or
reconfiguration. Replicas and clients declare their zone with --zone; writes of clients without a zone are not counted.
Such an epoch has the cause "affinity" in "coppice epochs".

Example:
  coppice affinity auto`,
    )
    .action(async (mode: AffinityMode, _flags, command: Command) => {
      const settings = settingsFor(command)
      await withAdmin(settings, DEFAULT_TIMEOUT_MS, async (admin) => {
        const result = await admin
          .setAffinity(mode, randomBytes(16).toString('hex'))
          .catch(advising(`run the command again, or check "${printedCommand('status')}"`))
        if (!result.ok) throw new ExitError(EXIT.conditionNotMet, result.message)
        if (settings.output === 'json') printJson({ affinity: mode, epoch: result.epoch, message: result.message })
        else print(result.message)
      })
    })
}
