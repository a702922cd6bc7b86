// coppice doctor: prints the problems of a cluster, their causes, and the next command to run.
import { resolve } from 'node:path'
import { findingsOf, type Finding } from '@coppice/monitoring/diagnostics'
import { toleranceOf } from '@coppice/monitoring/internal/helpers'
import { commandTarget, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor } from '../../base/context.ts'
import { onOneLine, paint, print, printJson } from '../../base/output.ts'
import { printTolerance } from '../../inspection/print-tolerance.ts'
import { fenceFindings } from '../../inspection/fences.ts'
import { serversHere } from '../../inspection/local-servers.ts'
import { startedBy } from '../../inspection/known-servers.ts'
import { inspectFully, type Collected } from '../../inspection/collect.ts'

export function addDoctor(program: Command): void {
  program
    .command('doctor')
    .description('find problems in all groups, and print their causes and the next command to run')
    .option(
      '--strict',
      'also exit with 4 for advice, such as a group that is configured with a single member, but not for hints',
    )
    .addHelpText(
      'after',
      `
It queries every server, and also works when most of them are down. On a host of the cluster, give it the servers' --data directory, and it also
inspects their processes and disks. The exit code is 4 when something has failed, and 0 when there is no finding or only advice.

Examples:
  coppice doctor
  coppice doctor --data /var/lib/coppice
  coppice doctor -o json | jq -r '.findings[].next'`,
    )
    .action(async ({ strict }: { strict?: true }, command: Command) => {
      const settings = settingsFor(command)
      // A fenced host is not part of the cluster that answers, so no advice about that cluster applies here.
      const here = await serversHere(settings)
      const fences = await fenceFindings(here, resolve(settings.data))
      const seen =
        fences.length > 0 ? { state: undefined, servers: [], skippedGroups: [], here } : await inspectFully(settings)
      const view = { ...seen, options: commandTarget().options }
      const findings = fences.length > 0 ? fences : findingsOf(view, startedBy(settings))
      if (settings.output === 'json') printJson(asJson(view, findings))
      else show(view, findings)
      const fails = findings.some(({ isAdvice, isHint }) => (strict === true ? isHint : isAdvice) !== true)
      process.exitCode = fails ? EXIT.conditionNotMet : EXIT.ok
    })
}

/** Messages about the checks that could not be made. */
function unseenIn({ servers, skippedGroups }: Collected): string[] {
  const silent = servers
    .filter(({ status, vitals }) => status !== undefined && vitals === undefined)
    .map(({ id }) => id)
  const unmeasured = `clocks, memory and connections were not checked at ${silent.join(', ')}`
  const partly = `these groups were checked only for failed replicas: ${skippedGroups.join(', ')}`
  return [...(silent.length === 0 ? [] : [unmeasured]), ...(skippedGroups.length === 0 ? [] : [partly])]
}

function asJson(view: Collected, findings: readonly Finding[]): object {
  const { state, servers, liveness } = view
  return {
    clusterId: state?.clusterId ?? null,
    group: state?.group ?? null,
    healthy: findings.every(({ isAdvice }) => isAdvice === true),
    failureTolerance: toleranceOf(liveness) ?? null,
    findings: findings.map(({ isAdvice = false, commands = [], groups = [], ...finding }) => ({
      ...finding,
      commands,
      groups,
      isAdvice,
    })),
    lookedAt: servers.map(({ id, address, status, diagnosis }) => {
      return { id, address, answers: status !== undefined, silence: diagnosis?.name ?? null }
    }),
    unseen: unseenIn(view),
  }
}

function show(view: Collected, findings: readonly Finding[]): void {
  const { servers, here, liveness } = view
  for (const { cause, effect, next, isAdvice, isHint } of findings) {
    print(paint(isAdvice === true ? 'yellow' : 'red', onOneLine(isHint === true ? `hint: ${cause}` : cause)))
    if (effect !== '') print(`  ${onOneLine(effect)}.`)
    if (next !== '') print(`  ${paint('bold', '→')} ${onOneLine(next)}`)
    print('')
  }
  if (servers.length === 0 && findings.length > 0) return
  const answering = servers.filter(({ status }) => status !== undefined)
  const looked = `${answering.length} of ${servers.length} servers answered; checked their roles, disks, memory, clocks, connections, versions, certificates and backups`
  const local =
    here.length === 0 ? '' : `, and ${here.length} data ${here.length === 1 ? 'directory' : 'directories'} here`
  if (findings.length === 0) print(paint('green', 'nothing is wrong'))
  const tolerance = toleranceOf(liveness)
  if (tolerance !== undefined) printTolerance(tolerance)
  print(paint('dim', `${looked}${local}`))
  for (const line of unseenIn(view)) print(paint('dim', line))
  if (here.length === 0)
    print(paint('dim', 'on a host of the cluster, --data DIR also checks the processes and disks there'))
}
