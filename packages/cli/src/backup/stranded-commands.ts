// `coppice recover --export` on a fenced host, and `coppice recover --dismiss` on a host of its successor.
import { join, resolve } from 'node:path'
import { GENESIS_NEXT } from '@coppice/protocol'
import { hasStore } from '@coppice/runtime/server'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import { readMachine } from '@coppice/server/internal/host'
import type { ExportedGroup } from '@coppice/server/internal/rebuild'
import { askHttp, httpWayTo } from '../base/ask-http.js'
import { withAdmin } from '../base/context.js'
import { note, print, printJson } from '../base/output.js'
import type { Settings } from '../base/settings.js'
import { fencedHostIn } from '../inspection/fences.js'
import { reportMissing } from './report-missing.js'

const TIMEOUT_MS = 10_000

export async function exportStrandedWrites(settings: Settings, into: string): Promise<void> {
  const { exportStranded, explainFence, findStranded, findSuccessor, isHalfReplaced } =
    await import('@coppice/server/internal/rebuild')
  const { loadMergeables } = await import('@coppice/server/internal/machines')
  const dataDir = resolve(settings.data)
  const host = fencedHostIn(dataDir)
  if (isHalfReplaced(host.replicaDir))
    throw new ExitError(
      EXIT.conditionNotMet,
      'an interrupted recovery has moved part of the data of this host. Run "coppice recover" again with --force --no-start, leave the host stopped, and repeat the export',
    )
  if (!hasStore(host.replicaDir, 'replica'))
    throw new ExitError(
      EXIT.notFound,
      `${dataDir} is not the data directory of a host or a replica; give it with --data`,
    )
  const isFenced = (await explainFence(host)) !== undefined
  const seen = isFenced ? undefined : await findSuccessor(host.replicaDir)
  // The operator is told to rename or reuse the data directory afterwards.
  if (readMachine(dataDir) !== undefined && join(resolve(into), '/').startsWith(join(dataDir, '/')))
    throw new ExitError(EXIT.usage, `--export: choose a directory outside ${dataDir}`)
  const mergeables = settings.mergeables === undefined ? undefined : await loadMergeables(settings.mergeables)
  const stranded = await findStranded(host, seen)
  const groups = stranded.length === 0 ? [] : await exportStranded(stranded, resolve(into), mergeables)
  const whole = stranded.flatMap(({ group, from }) => (from === GENESIS_NEXT ? [group] : []))
  if (whole.length > 0)
    note(
      `This host knows of no newer cluster that has any data of ${whole.join(', ')}, so it exports all of that data.`,
    )
  reportMissing(groups.flatMap(({ changes }) => changes?.lost ?? []))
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
  const { state } = await withAdmin(settings, TIMEOUT_MS, (admin) => admin.getGroup())
  const way = { ...(await httpWayTo(settings)), group: undefined }
  const question = { clusterId: state.clusterId, notices: [], dismiss: true }
  const servers = [...state.configServers, ...state.servers]
  const answers = await Promise.allSettled(
    servers.map(({ address }) => askHttp(address, '/succession', way, { question, withinMs: TIMEOUT_MS })),
  )
  if (answers.some((each) => each.status === 'fulfilled' && [401, 403].includes(each.value.status)))
    throw new ExitError(EXIT.auth, 'run this command on a host of the cluster, with --data')
  const silent = servers.filter((_, i) => answers[i]!.status === 'rejected').map(({ id }) => id)
  if (settings.output === 'json') return printJson({ dismissed: true, unreachable: silent })
  print(
    'The reports of stranded writes are dismissed. No data was changed.' +
      (silent.length === 0 ? '' : ` Repeat the command when ${silent.join(', ')} can be reached.`),
  )
}
