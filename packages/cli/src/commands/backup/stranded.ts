// `coppice recover --export` on a fenced host, and `coppice recover --dismiss` on a host of its successor.
import { resolve } from 'node:path'
import type { ExportedGroup } from '@coppice/server/internal/backup/operations'
import { operatorOf } from '../../base/operator.ts'
import { print, printJson } from '../../base/output.ts'
import type { Settings } from '../../base/settings.ts'

export async function exportStrandedWrites(settings: Settings, into: string): Promise<void> {
  const { saveStranded } = await import('@coppice/server/internal/backup/operations')
  const groups = await saveStranded(resolve(settings.data), into, settings.mergeables)
  if (settings.output === 'json') return printJson({ groups })
  if (groups.length === 0) return print('This host holds no acknowledged write that the new cluster lacks.')
  for (const group of groups) print(describeExport(group))
  print(
    'The files are not encrypted. Nothing was written to the new cluster, which may have newer values for these keys.',
  )
}

function describeExport({ group, backup, changes }: ExportedGroup): string {
  const state = `its whole state is in ${backup}`
  if (changes === undefined) return `group ${group}: ${state}`
  const { file, written, deleted, hasAllDeletions } = changes
  const gap = hasAllDeletions ? '' : ' (earlier deletions are no longer known)'
  return `group ${group}: ${written} written and ${deleted} deleted keys${gap} are in ${file}; ${state}`
}

export async function dismissStrandedWrites(settings: Settings): Promise<void> {
  const { dismissStranded } = await import('@coppice/server/internal/backup/operations')
  const silent = await dismissStranded(operatorOf(settings))
  if (settings.output === 'json') return printJson({ dismissed: true, unreachable: silent })
  print(
    'The reports of stranded writes are dismissed. No data was changed.' +
      (silent.length === 0 ? '' : ` Repeat the command when ${silent.join(', ')} can be reached.`),
  )
}
