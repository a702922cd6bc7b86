// Chooses the replica that supplies a group's backup file. A member that is not the primary is preferred, because that
// disturbs writers least. If there is no primary, the replica with the longest log is preferred.
import { MAX_STANDBY_LAG_MS, type Configuration, type ProcessStatus } from '@coppice/protocol'
import { askServer } from '../../base/ask-server.ts'
import { askServers } from '../../base/ask-servers.ts'
import { EXIT } from '../../base/exit.ts'
import type { Operator } from '../../base/operator.ts'

/** The timeout of a request to a server. It is long, because busy servers answer slowly and a backup is not urgent. */
export const ASK_TIMEOUT_MS = 10_000

/**
 * Returns the addresses of the replicas that have data of the group, best first. The replica at `prefer` comes first if
 * it is a current member, or a standby that keeps up.
 */
export function rankReplicas(
  operator: Operator,
  addresses: readonly string[],
  prefer: string | undefined,
): Promise<string[]> {
  return operator.withAdmin(ASK_TIMEOUT_MS, async (admin) => {
    const answers = await Promise.all(addresses.map((address) => askServer(admin, 'replica', address, ASK_TIMEOUT_MS)))
    return ranked(
      addresses,
      answers.map((answer) => ('silence' in answer ? undefined : answer)),
      prefer,
    )
  })
}

/** Like `rankReplicas`, for an admin of the cluster whose token the group itself does not know. */
export async function rankAsClusterAdmin(
  operator: Operator,
  addresses: readonly string[],
  prefer: string | undefined,
): Promise<{ addresses: string[]; configuration: Configuration | undefined }> {
  const { answers, failures } = await askServers(
    addresses.map((address) => ({ id: address, address })),
    '/backup/source',
    await operator.httpWay(),
  )
  const denial = failures.find(({ error }) => error.exitCode === EXIT.auth)
  if (answers.length === 0 && denial !== undefined) throw denial.error
  const statuses = addresses.map((address) => answers.find((each) => each.address === address)?.value.status)
  const known = answers.flatMap(({ value }) => value.configuration ?? [])
  const [configuration] = known.sort((a, b) => b.version - a.version)
  return { addresses: ranked(addresses, statuses, prefer), configuration }
}

/** `answers` has the status of each address, or undefined if it is silent. */
function ranked(
  addresses: readonly string[],
  answers: readonly (ProcessStatus | undefined)[],
  prefer: string | undefined,
): string[] {
  const hasData = ({ epoch, standbyLagMs }: ProcessStatus): boolean => epoch > 0 || standbyLagMs !== undefined
  const found = answers.flatMap((answer) => (answer === undefined || !hasData(answer) ? [] : [answer]))
  const newest = Math.max(...found.map(({ epoch }) => epoch))
  const hasPrimary = found.some(({ role, epoch }) => role === 'primary' && epoch === newest)
  const preferred = answers[addresses.indexOf(prefer ?? '')]
  const rank = (status: ProcessStatus): number => {
    if (status.standbyLagMs !== undefined)
      return status === preferred && status.standbyLagMs < MAX_STANDBY_LAG_MS ? -1 : 2
    if (status.epoch < newest) return 3
    if (status.role === 'spare') return 2
    if (status === preferred) return -1
    return hasPrimary && status.role === 'primary' ? 1 : 0
  }
  found.sort((a, b) => rank(a) - rank(b) || b.epoch - a.epoch || b.nextIndex - a.nextIndex)
  return found.map((status) => addresses[answers.indexOf(status)]!)
}
