// coppice work: lists, cancels and retries the timers, calls and effects of a user-defined state machine.
import { inspect } from 'node:util'
import type { PendingWork, WorkFilter } from '@coppice/machine'
import { printedCommand, ExitError, EXIT } from '@coppice/server/internal/base'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { settingsFor, withDb } from '../../base/context.ts'
import { note, onOneLine, print, printJson, table } from '../../base/output.ts'

const DEFAULT_TIMEOUT_MS = 10_000

function count(text: string): number {
  if (/^\d+$/.test(text)) return Number(text)
  throw new InvalidArgumentError('it must be a whole number')
}

/** An input may hold Maps, bigints and other values that JSON lacks, so it is shown as text. */
const textOf = ({ input }: PendingWork, maxLength: number): string =>
  input === undefined
    ? ''
    : inspect(input, { depth: null, breakLength: Infinity, maxArrayLength: maxLength, maxStringLength: maxLength })

const rowOf = (work: PendingWork): (string | number)[] => [
  work.id,
  work.kind,
  onOneLine(work.group ? `${work.group}/${work.name}` : work.name),
  work.state,
  work.dueAt === undefined ? '' : (new Date(work.dueAt).toJSON() ?? 'never'),
  work.tries,
  onOneLine(textOf(work, 60)).slice(0, 60),
  onOneLine(work.error ?? '').slice(0, 100),
]

export function addWork(program: Command): void {
  const work = program
    .command('work')
    .description('list, cancel and retry the timers, calls and effects of a custom state machine')
  work
    .command('list')
    .description('list the timers, calls and effects that have not finished')
    .addOption(new Option('--kind <kind>', 'only this kind').choices(['timer', 'call', 'effect']))
    .addOption(new Option('--state <state>', 'only work in this state').choices(['waiting', 'dead']))
    .option('--name <name>', 'only this command or effect')
    .option('--offset <n>', 'skip this many items', count)
    .option('--limit <n>', 'list at most this many items', count, 1_000)
    .action(async (filter: WorkFilter, command: Command) => {
      const settings = settingsFor(command)
      const { MachineError, pendingWork } = await import('@coppice/machine')
      const found = await withDb(settings, DEFAULT_TIMEOUT_MS, (db) =>
        pendingWork(db, { ...filter }).catch((error: unknown) => {
          if (!(error instanceof MachineError) || error.code !== 'TOO_LARGE') throw error
          note('the inputs are left out, because they are too large together; a lower --limit shows them')
          return pendingWork(db, { ...filter, inputs: false })
        }),
      )
      if (settings.output === 'json') printJson(found.map((each) => ({ ...each, input: textOf(each, Infinity) })))
      else print(table(['ID', 'KIND', 'NAME', 'STATE', 'DUE', 'TRIES', 'INPUT', 'ERROR'], found.map(rowOf)))
      const { offset = 0, limit } = filter
      if (found.length === limit) note(`the list ends at the limit; --offset ${offset + limit} shows what follows`)
    })
  const changes = [
    ['cancel', 'cancelled', 'remove timers, calls or effects', 'pending'],
    ['retry', 'retried', 'run timers, calls or effects that have failed again at once', 'failed'],
  ] as const
  for (const [verb, done, description, eligible] of changes)
    work
      .command(verb)
      .description(description)
      .argument('<ids...>', 'ids that "coppice work list" shows')
      .action(async (given: string[], _flags, command: Command) => {
        const settings = settingsFor(command)
        const ids = [...new Set(given)]
        const { cancelWork, retryWork } = await import('@coppice/machine')
        const change = verb === 'cancel' ? cancelWork : retryWork
        const changed = await withDb(settings, DEFAULT_TIMEOUT_MS, (db) => change(db, ids))
        if (settings.output === 'json') printJson({ [done]: changed })
        else print(`${done} ${changed} of ${ids.length}`)
        if (changed < ids.length)
          throw new ExitError(
            EXIT.conditionNotMet,
            `not every id names ${eligible} work: see "${printedCommand('work list')}"`,
          )
      })
}
