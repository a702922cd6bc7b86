// coppice quota: sets, lists and removes the quotas of prefixes.
import { parseSize } from '@coppice/protocol'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Quota } from '@coppice/vkv'
import { InvalidArgumentError, type Command } from 'commander'
import { settingsFor, withDb } from '../../base/context.ts'
import { bytesText, onOneLine, print, printJson, table } from '../../base/output.ts'
import { warn } from '../../base/warnings.ts'

const DEFAULT_TIMEOUT_MS = 30_000

export function addQuota(program: Command): void {
  const quota = program.command('quota').description('limit the space that the keys with a prefix may use')
  quota
    .command('set')
    .description('set or change the quota of a prefix')
    .argument('<key-prefix>', "the prefix; '' limits the whole group")
    .argument('<size>', 'the limit, such as 512MiB or 1GB', limitOption)
    .addHelpText(
      'after',
      `
A key or a job counts its name, its value and 100 bytes towards each quota whose prefix it has. At the quota, new keys
and jobs under the prefix are refused with NO_SPACE.

Example:
  coppice quota set logs/ 1GiB`,
    )
    .action(async (prefix: string, limit: number, { literal }: { literal?: true }, command: Command) => {
      const settings = settingsFor(command)
      const quotas = await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) => {
        await db.quotas.set(prefix, limit, { literal })
        return db.quotas.list()
      })
      const used = quotas.find((each) => each.prefix === prefix)?.used ?? 0
      if (settings.output === 'json') printJson({ prefix, limit, used })
      else print(`${shown(prefix)} uses ${bytesText(used)} of its quota of ${bytesText(limit)}`)
      if (used >= limit) warn(`new keys under ${shown(prefix)} are refused until others are deleted`)
    })
  quota
    .command('ls')
    .description('list the quotas with their usage')
    .addHelpText('after', '\nExample:\n  coppice quota ls')
    .action(async (_flags, command: Command) => {
      const settings = settingsFor(command)
      const quotas = await withDb(settings, DEFAULT_TIMEOUT_MS, (db) => db.quotas.list())
      if (settings.output === 'json') printJson({ quotas })
      else print(table(['prefix', 'used', 'quota', 'share'], quotas.map(rowOf)))
    })
  quota
    .command('rm')
    .description('remove the quota of a prefix, and keep its keys; exit code 3 when it has none')
    .argument('<key-prefix>', 'the prefix, as "coppice quota ls" shows it')
    .addHelpText('after', '\nExample:\n  coppice quota rm logs/')
    .action(async (prefix: string, _flags, command: Command) => {
      const settings = settingsFor(command)
      const removed = await withDb(settings, DEFAULT_TIMEOUT_MS, (db) => db.quotas.delete(prefix))
      if (settings.output === 'json') printJson({ prefix, removed })
      if (!removed) throw new ExitError(EXIT.notFound, `${shown(prefix)} has no quota`)
      if (settings.output === 'table') print(`removed the quota of ${shown(prefix)}`)
    })
}

function limitOption(text: string): number {
  const bytes = parseSize(text) ?? 0
  if (bytes > 0) return bytes
  throw new InvalidArgumentError('Give a size above 0, such as 512MiB or 1GiB. To remove a quota, use "quota rm".')
}

function shown(prefix: string): string {
  return prefix === '' ? "''" : onOneLine(prefix)
}

function rowOf({ prefix, used, limit }: Quota): string[] {
  return [shown(prefix), bytesText(used), bytesText(limit), `${Math.floor((100 * used) / limit)} %`]
}
