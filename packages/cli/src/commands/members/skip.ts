// coppice skip: lets a group continue past a log entry whose command never finishes.
import { printedCommand, ExitError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor, withDb } from '../../base/context.ts'
import { print, printJson } from '../../base/output.ts'

/**
 * The default timeout. It is long, because every member first runs the entry until its time limit, which is 10 seconds
 * by default.
 */
const DEFAULT_TIMEOUT_MS = 60_000

export function addSkip(program: Command): void {
  program
    .command('skip')
    .description(
      'skip a log entry that blocks a custom state machine, on all members; run "coppice doctor" to find the index of the entry',
    )
    .argument('<index>', 'the index of the entry')
    .action(async (given: string, _flags, command: Command) => {
      const settings = settingsFor(command)
      const index = Number(given)
      if (!/^\d+$/.test(given) || !Number.isSafeInteger(index))
        throw new ExitError(
          EXIT.usage,
          `${JSON.stringify(given)} is not a log index: run "${printedCommand('doctor')}" to find the index of the entry`,
        )
      const { skipEntry } = await import('@coppice/machine')
      const skipped = await withDb(settings, DEFAULT_TIMEOUT_MS, (db) => skipEntry(db.clerk, index))
      if (settings.output === 'json') printJson({ index, command: skipped })
      else print(`skipped entry ${index} (command ${skipped}); the group accepts calls again`)
    })
}
