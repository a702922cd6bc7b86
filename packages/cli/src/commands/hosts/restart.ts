// coppice restart: restarts the servers of a cluster one at a time, while the cluster keeps serving.
import { printedCommand, commandTarget, ExitError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor, withAdmin, withDb } from '../../base/context.ts'
import { durationOption } from '../../base/options.ts'
import { note, print, printJson, table } from '../../base/output.ts'
import { withRestartLock } from '../../restart/restart-lock.ts'
import { checkHealth, type Health } from '../../restart/readiness.ts'
import { successorOf, targetsOf } from '../../restart/order.ts'
import type { Target } from '../../restart/order.ts'
import { rollingRestart, requireHealthy } from '../../restart/rolling.ts'
import { restartByCommand, restartByDev } from '../../restart/restart-methods.ts'
import type { Restart } from '../../restart/restart-methods.ts'
import { upgradeProblems } from '../../restart/upgrades.ts'

const DEFAULT_TIMEOUT_MS = 10_000
const DEFAULT_WITHIN_MS = 120_000

interface RestartFlags {
  readonly exec?: string
  readonly dryRun?: boolean
  readonly within: number
}

export function addRestart(program: Command): void {
  program
    .command('restart [ids...]')
    .description('restart all servers, or the given ones, one at a time while the cluster keeps serving')
    .option(
      '--exec <command>',
      'shell command that restarts one server, with the placeholders {id}, {host}, {port}, {address} and {kind} (default: "coppice dev" restarts it)',
    )
    .option(
      '--within <duration>',
      'time that each step may take until the cluster is healthy again',
      durationOption,
      DEFAULT_WITHIN_MS,
    )
    .option('--dry-run', 'only print the plan')
    .addHelpText(
      'after',
      `
Config servers restart first, with their leader last. Spares and backups follow. The primary hands over and restarts
last. A step starts only while the cluster is healthy: all config servers and members respond, there is a config leader,
the group has all its members in one epoch, each with a lease, and every other group has all its members. Otherwise the
command restarts nothing (exit code 4) or no further server (exit code 1), and prints the problem and how to continue. A
spare that does not respond is skipped. A concurrent restart of the same group is rejected (exit code 4). The
command waits for the upgrade of a user-defined state machine, and exits with 1 if it fails.

The --exec command must stop its server with SIGTERM, as systemd does, and start it again. A member then leaves its
group before it exits, and catches up when it returns.

Examples:
  coppice restart --dry-run
  coppice restart                                     (a cluster of "coppice dev")
  coppice restart --config 10.0.0.1:7101,10.0.0.2:7101 --exec 'ssh {host} systemctl restart coppice-{id}'
  coppice restart r2 r3`,
    )
    .action(async (ids: string[], _flags, command: Command) => {
      const settings = settingsFor(command)
      const { exec, dryRun, within } = command.opts<RestartFlags>()
      const isJson = settings.output === 'json'
      // Validate the restart method before contacting the cluster. A dry run does not need a restart method.
      const restart: Restart | undefined =
        exec !== undefined ? restartByCommand(exec) : dryRun === true ? undefined : restartByDev(settings)
      await withAdmin(settings, DEFAULT_TIMEOUT_MS, async (admin) => {
        const asked = { admin, checkHealth: () => checkHealth(settings, admin, commandTarget().options) }
        const health = await requireHealthy(asked)
        const chosen = chosenOf(health, ids)
        for (const line of remarks(health, chosen)) note(line)
        if (dryRun === true || restart === undefined) return showPlan(isJson, health, chosen)
        const all = chosen.map(({ id }) => id)
        const options = { ...asked, restart, withinMs: within, onProgress: note }
        // A restart of some servers may be one step of the repair of an earlier failure.
        const known = ids.length === 0 ? [] : await upgradeProblems(settings, 0)
        const steps = await withDb(settings, DEFAULT_TIMEOUT_MS, (db) =>
          withRestartLock(db, (signal) => rollingRestart(all, { ...options, signal })),
        )
        if (isJson) printJson({ restarted: all, steps })
        else
          print(
            table(
              ['step', 'server', 'part', 'took ms', 'write pause ms'],
              steps.map(({ action, id, part, tookMs, writePauseMs }) => [action, id, part, tookMs, writePauseMs]),
            ),
          )
        const problems = (await upgradeProblems(settings, within, note)).filter((each) => !known.includes(each))
        if (problems.length > 0)
          throw new ExitError(
            EXIT.error,
            `the servers were restarted, but in ${problems.join('; ')}. See "${printedCommand('doctor')}"`,
          )
      })
    })
}

/** Returns the named servers, or all servers, in restart order. */
function chosenOf(health: Health, ids: readonly string[]): Target[] {
  const targets = targetsOf(health)
  for (const id of ids)
    if (!health.servers.some((each) => each.id === id))
      throw new ExitError(
        EXIT.notFound,
        `no server named ${id}; the servers are ${health.servers.map((each) => each.id).join(', ')}`,
      )
  const silent = ids.find((id) => !targets.some((target) => target.id === id))
  if (silent !== undefined)
    throw new ExitError(EXIT.conditionNotMet, `${silent} does not answer, so it is not restarted`)
  return ids.length === 0 ? targets : targets.filter(({ id }) => ids.includes(id))
}

/** Warnings that the operator should see before the restart. */
function remarks({ state, servers }: Health, chosen: readonly Target[]): string[] {
  const lines = servers
    .filter(({ status }) => status === undefined)
    .map(({ id }) => `${id} does not answer and is not a member, so it is skipped`)
  const least = state.params.minReplicas ?? Math.floor(state.wanted / 2) + 1
  const touched = chosen.some(({ id }) => state.members.includes(id))
  const canStepIn = (id: string): boolean => !state.members.includes(id) && state.nonVoting?.includes(id) !== true
  if (touched && state.members.length <= least && state.standbys?.some(canStepIn) !== true)
    lines.push(
      `group ${state.group} needs all of its ${state.members.length} members, so calls wait while one of them restarts`,
    )
  if (chosen.some(({ kind }) => kind === 'configsvc') && state.configServers.length === 1)
    lines.push(
      'there is only one config server: while it restarts, members cannot change and new clients cannot connect',
    )
  return lines
}

function showPlan(isJson: boolean, { state }: Health, chosen: readonly Target[]): void {
  const remaining = new Set(chosen.map(({ id }) => id))
  const steps = chosen.flatMap(({ id, part }) => {
    remaining.delete(id)
    const to = part === 'primary' ? successorOf(state.members, remaining) : undefined
    const restart = { action: 'restart', id, part, to: null }
    return to === undefined ? [restart] : [{ action: 'handover', id, part, to }, restart]
  })
  if (isJson) return printJson({ dryRun: true, steps })
  print(
    table(
      ['step', 'server', 'part', 'to'],
      steps.map(({ action, id, part, to }) => [action, id, part, to ?? '-']),
    ),
  )
}
