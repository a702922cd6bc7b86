// The two steps that settle stranded writes: the fenced host saves them, and its successor dismisses their reports.
import { join, resolve } from 'node:path'
import { GENESIS_NEXT } from '@coppice/protocol'
import { hasStore } from '@coppice/runtime/server'
import { ReplyError } from '@coppice/runtime'
import { askRoute } from '../../base/ask-http.ts'
import { EXIT, ExitError } from '../../base/exit.ts'
import { note } from '../../base/note.ts'
import { configStateOf, type Operator } from '../../base/operator.ts'
import { fencedHostIn } from '../../host/directory.ts'
import { readMachine } from '../../host/machine-file.ts'
import { loadMergeables } from '../../machines/mergeables.ts'
import { reportMissing } from '../read/missing-keys.ts'
import { exportStranded, type ExportedGroup } from './export-stranded.ts'
import { isHalfReplaced } from './recover.ts'
import { findSuccessor } from './recovery-plan.ts'
import { explainFence, findStranded } from './stranded-writes.ts'

const TIMEOUT_MS = 10_000

/** Writes the stranded writes of a host or a replica into the directory `into`. */
export async function saveStranded(
  dataDir: string,
  into: string,
  mergeablesFile: string | undefined,
): Promise<ExportedGroup[]> {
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
  const mergeables = await loadMergeables(mergeablesFile)
  const stranded = await findStranded(host, seen)
  const groups = stranded.length === 0 ? [] : await exportStranded(stranded, resolve(into), mergeables)
  const whole = stranded.flatMap(({ group, from }) => (from === GENESIS_NEXT ? [group] : []))
  if (whole.length > 0)
    note(
      `This host knows of no newer cluster that has any data of ${whole.join(', ')}, so it exports all of that data.`,
    )
  reportMissing(groups.flatMap(({ changes }) => changes?.lost ?? []))
  return groups
}

/** Returns the ids of the servers that do not answer. */
export async function dismissStranded(operator: Operator): Promise<string[]> {
  const state = await configStateOf(operator)
  const way = { ...(await operator.httpWay()), group: undefined }
  const question = { clusterId: state.clusterId, notices: [], dismiss: true }
  const servers = [...state.configServers, ...state.servers]
  const answers = await Promise.allSettled(
    servers.map(({ address }) => askRoute(address, '/succession', way, { question, withinMs: TIMEOUT_MS })),
  )
  if (answers.some((each) => each.status === 'rejected' && each.reason instanceof ReplyError && each.reason.isDenied))
    throw new ExitError(EXIT.auth, 'run this command on a host of the cluster, with --data')
  return servers.filter((_, i) => answers[i]!.status === 'rejected').map(({ id }) => id)
}
