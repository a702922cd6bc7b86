// coppice chaos: injects faults into the processes of a dev cluster.
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { ClusterProcess } from '@coppice/server/internal/host'
import type { Command } from 'commander'
import { devCluster, settingsFor, withAdmin } from '../../base/context.ts'
import { print, printJson } from '../../base/output.ts'
import { killProcess, letGoOn, pauseProcess, processNamed } from '../../dev/breaking.ts'
import type { Settings } from '../../base/settings.ts'

export function addChaos(program: Command): void {
  const chaos = program.command('chaos').description('inject faults into the processes of a dev cluster')
  chaos
    .command('kill')
    .description('kill a server with SIGKILL; "coppice dev" restarts it after a delay')
    .argument('<id>', 'the id of a config server or replica, or "primary"')
    .option('--no-restart', 'keep it down until "coppice chaos resume ID"')
    .addHelpText(
      'after',
      '\nExamples:\n  coppice chaos kill r1\n  coppice chaos kill r1 --no-restart && coppice chaos resume r1',
    )
    .action(async (name: string, flags: { restart: boolean }, command: Command) => {
      const settings = settingsFor(command, 'host')
      const target = await targetOf(settings, name)
      killProcess(settings.data, target, !flags.restart)
      report(settings, target, 'killed')
    })
  chaos
    .command('pause')
    .description('suspend a server with SIGSTOP; its connections stay open')
    .argument('<id>', 'the id of a config server or replica, or "primary"')
    .action(async (name: string, _flags, command: Command) => {
      const settings = settingsFor(command, 'host')
      const target = await targetOf(settings, name)
      pauseProcess(target)
      report(settings, target, 'paused')
    })
  chaos
    .command('resume')
    .description('resume a paused server, or restart one that was killed with --no-restart')
    .argument('<id>', 'the id of a config server or replica')
    .action(async (name: string, _flags, command: Command) => {
      const settings = settingsFor(command, 'host')
      const target = await targetOf(settings, name)
      report(settings, target, letGoOn(settings.data, target) ? 'resumed' : 'starts again')
    })
}

async function targetOf(settings: Settings, name: string): Promise<ClusterProcess> {
  const cluster = devCluster(settings)
  if (cluster === undefined)
    throw new ExitError(
      EXIT.usage,
      `"coppice chaos" works on dev clusters only, and there is no dev cluster in ${settings.data}`,
    )
  const id = name === 'primary' ? await primaryOf(settings) : name
  return processNamed(cluster, id)
}

async function primaryOf(settings: Settings): Promise<string> {
  const { members } = await withAdmin(settings, 10_000, (admin) => admin.getConfig())
  if (members[0] === undefined) throw new ExitError(EXIT.notFound, 'the group has no primary yet')
  return members[0]
}

function report(settings: Settings, { id, pid }: ClusterProcess, done: string): void {
  if (settings.output === 'json') printJson({ id, pid, done })
  else print(`${id}${pid === 0 ? '' : ` (pid ${pid})`} ${done}`)
}
