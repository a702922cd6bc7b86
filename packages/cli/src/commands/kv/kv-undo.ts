// coppice kv undo: reverts keys to their state at a past point, after showing the plan.
import { printedCommand, ExitError, EXIT, confirm } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor, withDb } from '../../base/context.ts'
import { note, print, printJson } from '../../base/output.ts'
import { indexOf, MOMENT_HELP, momentOption, type Moment } from '../../kv/moment.ts'
import { jsonField, shownName } from '../../kv/show.ts'
import { undo } from '../../kv/undo.ts'
import { isLeftAlone, stepFor, type LeftAlone, type UndoStep } from '../../kv/undo-plan.ts'

const DEFAULT_TIMEOUT_MS = 60_000
/** The maximum number of keys that the plan lists individually. */
const NAMED = 20

interface Flags {
  readonly prefix: string
  readonly to: Moment
  readonly yes?: boolean
  readonly dryRun?: boolean
}

export function addUndo(kv: Command): void {
  kv.command('undo')
    .description('revert all keys with a prefix to an earlier state')
    .requiredOption('--prefix <text>', 'the prefix of the keys; "" selects every key')
    .requiredOption('--to <moment>', MOMENT_HELP, momentOption)
    .option('--yes', 'do not ask for confirmation')
    .option('--dry-run', 'show the plan, and change nothing')
    .addHelpText(
      'after',
      `
Deleted keys are restored, changed keys get their old value, and new keys are deleted. The writes get new versions. A
key with a ttl expires at its original time. Keys of sessions, and locks, are not touched. A key that changes after the
plan was made is skipped and listed, and the exit code is 8. An interrupted undo can be repeated, and an undo can itself
be undone.

Examples:
  coppice kv undo --prefix orders/ --to 10m --dry-run
  coppice kv undo --prefix orders/ --to 1041 --yes`,
    )
    .action(async ({ prefix, to, yes = false, dryRun = false }: Flags, command: Command) => {
      const settings = settingsFor(command)
      const json = settings.output === 'json'
      await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) => {
        const index = await indexOf(db, to, prefix)
        const plannedAt = performance.now()
        const steps: UndoStep[] = []
        const left: LeftAlone[] = []
        for await (const change of db.kv.bytes.changed({ prefix, since: index })) {
          const step = stepFor(change)
          if (isLeftAlone(step)) left.push(step)
          else steps.push(step)
        }
        const counts = countsOf(steps)
        if (index === 0 && counts.delete > 0)
          throw new ExitError(
            EXIT.usage,
            `--to is before the first write to this group, so the undo would delete every key that it covers; give a later point, or run "${printedCommand('kv del --prefix PREFIX')}"`,
          )
        if (!json) showPlan(prefix, index, steps, left)
        if (dryRun || steps.length === 0) {
          if (json) printJson({ prefix, to: index, ...counts, done: false, left: left.map(fieldsOf) })
          return
        }
        if (!yes && !(await isWanted())) throw new ExitError(EXIT.usage, 'nothing was changed')
        const skipped = await undo(db, steps, plannedAt)
        for (const { key, why } of skipped) note(`skipped: ${shownName(key)}: ${why}`)
        const done = steps.length - skipped.length
        if (json) printJson({ prefix, to: index, ...counts, done: true, left: [...left, ...skipped].map(fieldsOf) })
        else print(`reverted ${keysText(done)}`)
        if (skipped.length > 0) process.exitCode = EXIT.incomplete
      })
    })
}

function countsOf(steps: readonly UndoStep[]): Record<UndoStep['kind'], number> {
  const counts = { restore: 0, change: 0, delete: 0 }
  for (const { kind } of steps) counts[kind]++
  return counts
}

const SIGNS = { restore: '+', change: '~', delete: '-' } as const

function showPlan(prefix: string, index: number, steps: readonly UndoStep[], left: readonly LeftAlone[]): void {
  const { restore, change, delete: gone } = countsOf(steps)
  print(`keys with the prefix ${JSON.stringify(prefix)}, reverting to index ${index}:`)
  print(`restore ${restore}, revert ${change}, delete ${gone}, skip ${left.length}`)
  for (const { key, kind } of steps.slice(0, NAMED)) print(`  ${SIGNS[kind]} ${shownName(key)}`)
  if (steps.length > NAMED) print(`  … and ${steps.length - NAMED} more`)
  for (const { key, why } of left.slice(0, NAMED)) print(`    ${shownName(key)}: ${why}`)
  if (left.length > NAMED) print(`    … and ${left.length - NAMED} more that are skipped`)
}

async function isWanted(): Promise<boolean> {
  if (process.stdin.isTTY !== true) throw new ExitError(EXIT.usage, 'nothing was changed: add --yes to confirm')
  return confirm('Apply these changes?')
}

function fieldsOf({ key, why }: LeftAlone): object {
  return { ...jsonField('key', key), why }
}

function keysText(count: number): string {
  return `${count} ${count === 1 ? 'key' : 'keys'}`
}
