// coppice kv merge: merges a value that was edited elsewhere with the concurrent changes in the store.
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor, withDb } from '../../base/context.ts'
import { countOption } from '../../base/options.ts'
import { print, printJson } from '../../base/output.ts'
import { mergeableOf, refusalMessage } from '../../kv/merge-answers.ts'

const DEFAULT_TIMEOUT_MS = 10_000

interface Flags {
  readonly type: string
  readonly typeVersion: number
  readonly base?: string
  readonly baseVersion?: number
  readonly mine: string
  readonly accept?: string
  readonly idempotencyKey?: string
}

export function addMerge(kv: Command): void {
  kv.command('merge')
    .description('merge an edited value into a key; exit code 4 when it cannot be merged')
    .argument('<key>')
    .requiredOption('--type <type>', 'the mergeable type: text, counter, set, record{title:lww,tags:set}, …')
    .requiredOption('--mine <file>', 'the edited value')
    .option('--base <file>', 'the value before the edit; without this and --base-version, the key is taken to be new')
    .option('--base-version <n>', 'the version before the edit, as "kv get -o json" shows it', countOption(1))
    .option('--type-version <n>', 'the version of the type, if it has several', countOption(0), 1)
    .option('--accept <rule>', 'a rule of the replicas (--mergeables) that may reject the merged value')
    .option('--idempotency-key <name>', 'merge only once, even if any client repeats the command with this key')
    .addHelpText(
      'after',
      `
The files hold the value as JSON, as "kv get --stored" prints it. For the type text, they hold the plain text.
An editor's carriage returns and byte-order mark are dropped, unless the stored text has its own.

Example:
  coppice kv get notes > base.txt; cp base.txt mine.txt; vi mine.txt
  coppice kv merge notes --type text --base base.txt --mine mine.txt`,
    )
    .action(async (key: string, flags: Flags, command: Command) => {
      const settings = settingsFor(command)
      const { base, baseVersion, mine, accept, typeVersion, idempotencyKey } = flags
      if (base !== undefined && baseVersion !== undefined)
        throw new ExitError(EXIT.usage, 'give --base or --base-version, not both')
      const { shownView, typeNamed, valueIn } = await import('../../kv/merged.ts')
      const type = typeNamed(flags.type)
      const { answer, incoming } = await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) => {
        const stored = type.name === 'text' ? await mergeableOf(db, key, {}) : undefined
        const lca = base === undefined ? { version: baseVersion ?? 0 } : { value: valueIn(base, type, stored) }
        const incoming = { value: valueIn(mine, type, stored) }
        const edit = { key, type: type.name, typeVersion, accept, lca, incoming }
        return { answer: (await db.kv.merge([edit], { idempotencyKey }))[0], incoming }
      })
      const isDone = answer !== undefined && 'ok' in answer
      if (isDone) {
        const { version, value = incoming.value } = answer
        const { view } = shownView({ type: type.name, typeVersion, version, value })
        if (settings.output === 'json') printJson({ key, ok: true, version, value: view })
        else print(`version ${version}`)
        return
      }
      if (settings.output === 'json') printJson({ key, ok: false, ...answer })
      throw new ExitError(EXIT.conditionNotMet, `${key} is not merged: ${refusalMessage(answer)}`)
    })
}
