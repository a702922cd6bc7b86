// Finds the replicas of a group that have different code for its user-defined state machine.
import { codeDifference, type DeployedCode } from '@coppice/protocol'
import { listOf, type Finding } from '../finding.ts'
import type { GroupHealth } from '../view/group-health.ts'
import type { ServerSummary } from '../view/server-summary.ts'

/** A deployment counts as in progress for this long after a replica of the group has started. */
const DEPLOYMENT_MS = 5 * 60_000

export function codeFindings({ group, members, seen }: GroupHealth): Finding[] {
  const ofMembers = seen.filter(({ id }) => members.ids.includes(id))
  const target = ofMembers.find(({ code, machine }) => code && code.version !== machine)?.code?.version
  const amongMembers = differenceIn(ofMembers)
  const waits = `The upgrade to ${target} waits until all members have the same code`
  const findings: Omit<Finding, 'name'>[] = []
  const isDeploying = seen.some(({ code, uptimeMs }) => code && (uptimeMs ?? Infinity) < DEPLOYMENT_MS)
  // A spare counts, because it brings its module when it replaces a member.
  if (differenceIn(seen) === 'module')
    findings.push({
      cause: `the replicas of group ${group} have different code: ${listBy(seen, ({ version, digest }) => `${version} (${digest})`)}`,
      effect:
        amongMembers === 'module' && target !== undefined
          ? waits
          : 'A failover can change what commands and queries do',
      next: 'Unless a deployment is in progress, install the same module on all hosts, and restart the servers with coppice restart',
      ...(isDeploying && { isAdvice: true }),
    })
  // The members apply an upgrade at slightly different times.
  if (amongMembers === 'storedSteps' && ofMembers.every(({ machine }) => machine !== target))
    findings.push({
      cause:
        `the module of group ${group} lacks upgrade steps of earlier deployments, and the members have stored ` +
        `different ones: ${listBy(ofMembers, ({ storedSteps = 'none' }) => storedSteps)}`,
      effect: waits,
      next:
        `Add a step for each version after ${ofMembers.find(({ code }) => code)?.machine} to "upgrade", with an empty ` +
        'function where nothing is to change. Install that module, and restart the servers with coppice restart',
    })
  return findings.map((finding) => ({ name: 'code', groups: [group], ...finding }))
}

const differenceIn = (servers: readonly ServerSummary[]) => codeDifference(servers.map(({ code }) => code ?? undefined))

/** For example "A on r1 and r2; B on r3". */
function listBy(servers: readonly ServerSummary[], labelOf: (code: DeployedCode) => string): string {
  const ids = new Map<string, string[]>()
  for (const { id, code } of servers) if (code) ids.set(labelOf(code), [...(ids.get(labelOf(code)) ?? []), id])
  return Array.from(ids, ([label, each]) => `${label} on ${listOf(each)}`).join('; ')
}
