// coppice doctor: what is wrong with a cluster, why, and the next command.
import { findingsOf, type Finding } from '@coppice/lookout/words'
import { EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor } from '../../base/context.js'
import { onOneLine, paint, print, printJson } from '../../base/output.js'
import { admission } from '../../doctor/admission.js'
import { startedBy } from '../../doctor/known-servers.js'
import { lookAround, type View } from '../../doctor/look.js'

export function addDoctor(program: Command): void {
  program
    .command('doctor')
    .description('what is wrong with the cluster, why, and what to do next')
    .addHelpText(
      'after',
      `
It asks every server in all ways it knows, also when half of them are dead. On a machine of the cluster, with --data as its servers have it,
it sees their processes and disks, too. Exit code 0: nothing is wrong; 4: something is.

Examples:
  coppice doctor
  coppice doctor --data /var/lib/coppice
  coppice doctor -o json | jq -r '.findings[].next'`,
    )
    .action(async (_flags, command: Command) => {
      const settings = settingsFor(command)
      const view = await lookAround(settings)
      const findings = [...findingsOf(view, startedBy(settings)), ...(await admission(settings, view))]
      if (settings.output === 'json') printJson(asJson(view, findings))
      else show(view, findings)
      process.exitCode = findings.some(({ isAdvice }) => isAdvice !== true) ? EXIT.conditionNotMet : EXIT.ok
    })
}

function asJson({ state, servers, unseen }: View, findings: readonly Finding[]): object {
  return {
    clusterId: state?.clusterId ?? null,
    group: state?.group ?? null,
    healthy: findings.every(({ isAdvice }) => isAdvice === true),
    findings: findings.map(({ isAdvice = false, ...finding }) => ({ ...finding, isAdvice })),
    lookedAt: servers.map(({ id, address, status, diagnosis }) => {
      return { id, address, answers: status !== undefined, silence: diagnosis?.name ?? null }
    }),
    unseen,
  }
}

function show({ servers, unseen, here }: View, findings: readonly Finding[]): void {
  for (const { cause, effect, next, isAdvice } of findings) {
    print(paint(isAdvice === true ? 'yellow' : 'red', onOneLine(cause)))
    if (effect !== '') print(`  ${onOneLine(effect)}.`)
    if (next !== '') print(`  ${paint('bold', '→')} ${onOneLine(next)}`)
    print('')
  }
  const answering = servers.filter(({ status }) => status !== undefined)
  const looked = `${answering.length} of ${servers.length} servers answered: looked at their roles, disks, memory, clocks, connections, versions and certificates`
  const local =
    here.length === 0 ? '' : `, and at ${here.length} data ${here.length === 1 ? 'directory' : 'directories'} here`
  if (findings.length === 0) print(paint('green', 'nothing is wrong'))
  print(paint('dim', `${looked}${local}`))
  for (const line of unseen) print(paint('dim', line))
  if (here.length === 0)
    print(paint('dim', 'with --data DIR, on a machine of the cluster, it sees processes and disks there, too'))
}
