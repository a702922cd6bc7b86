// coppice kv du: the keys, bytes and quota of each folder under a prefix.
import type { Command } from 'commander'
import { usageUnder, type Usage } from '@coppice/vkv/internal'
import { settingsFor, withDb } from '../../base/context.ts'
import { bytesText, endWithReader, print, printJson, table } from '../../base/output.ts'
import { jsonField, shownName } from '../../kv/show.ts'

const DEFAULT_TIMEOUT_MS = 10_000

export function addDu(kv: Command): void {
  kv.command('du')
    .description('show the keys, bytes and quota of each folder')
    .argument('[prefix]', 'only keys with this prefix', '')
    .addHelpText(
      'after',
      `
A folder ends with the next / after the prefix. The total includes the keys that are in no folder. As for a quota, a key
counts its name, its value and 100 bytes. No values are transferred, and each page of keys is read at its own index.

Examples:
  coppice kv du`,
    )
    .action(async (prefix: string, _flags: object, command: Command) => {
      const settings = settingsFor(command)
      endWithReader()
      const [{ folders, total }, quotas] = await withDb(settings, DEFAULT_TIMEOUT_MS, (db) =>
        Promise.all([usageUnder(db.clerk, Buffer.from(prefix)), db.quotas.list()]),
      )
      const limits = new Map(quotas.map((quota) => [Buffer.from(quota.prefix).toString('hex'), quota.limit]))
      const quotaOf = (usage: Usage): number | undefined => limits.get(Buffer.from(usage.prefix).toString('hex'))
      if (settings.output === 'json') {
        const jsonOf = (usage: Usage) => ({
          ...jsonField('prefix', usage.prefix),
          keys: usage.keys,
          bytes: usage.bytes,
          quota: quotaOf(usage) ?? null,
        })
        return printJson({ folders: folders.map(jsonOf), total: jsonOf(total) })
      }
      const rows = [...folders, total].map((usage) => {
        const quota = quotaOf(usage)
        return [
          usage.keys,
          bytesText(usage.bytes),
          quota === undefined ? '-' : bytesText(quota),
          usage === total ? 'total' : shownName(usage.prefix),
        ]
      })
      print(table(['keys', 'size', 'quota', 'folder'], rows))
    })
}
