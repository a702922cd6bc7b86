// coppice epochs: lists the configurations of the group, newest last, with the cost of each change.
import type { CatchUp, EpochSummary } from '@coppice/protocol'
import type { Command } from 'commander'
import { settingsFor, withAdmin } from '../../base/context.ts'
import { causeText } from '../../inspection/epoch-cause.ts'
import { bytesText, print, printJson, table } from '../../base/output.ts'

const DEFAULT_TIMEOUT_MS = 10_000

export function addEpochs(program: Command): void {
  program
    .command('epochs')
    .description('list the epochs with their members, cause, start index, catch-up, and write and read pauses')
    .addHelpText(
      'after',
      `
  caught up    none: the member had everything; delta: log entries; full: a snapshot and the log
               after it. The size and duration of the transfer follow; "ahead" is the part that was
               transferred before writes paused
  cause        bootstrap, failover, repair (members join, move or are replaced; "restore" in JSON
               and metrics), operator, leave (a member shuts down), affinity (the primary follows
               its writers)
  write pause  from when the previous epoch could no longer commit (in a failover: from the failed
               member's last message) until the new primary admits writes
  read pause   the part of the write pause in which no member held a lease: from the last release
               to the first new grant

Times are on the config leader's clock. "?" means not known yet, or never measured because the leader or the epoch
changed first.

Example:
  coppice epochs -o json | jq ".epochs[-1]"`,
    )
    .action(async (_flags, command: Command) => {
      const settings = settingsFor(command)
      const { state } = await withAdmin(settings, DEFAULT_TIMEOUT_MS, (admin) => admin.getGroup())
      const epochs = [...state.history].sort((x, y) => x.epoch - y.epoch)
      if (settings.output === 'json') {
        printJson({
          clusterId: state.clusterId,
          group: state.group,
          epochs: epochs.map((each) => ({ ...each, primary: each.members[0] ?? null })),
        })
      } else print(epochsTable(epochs))
    })
}

export function epochsTable(epochs: readonly EpochSummary[]): string {
  const rows = epochs.map(({ epoch, members, cause, detail, start, catchUp, writePauseMs, readPauseMs }) => [
    epoch,
    members[0] ?? '-',
    members.slice(1).join(', '),
    start,
    catchUp.map(caughtUp).join(', '),
    pauseText(writePauseMs),
    pauseText(readPauseMs),
    causeText({ cause, detail }),
  ])
  return table(['epoch', 'primary', 'backups', 'start', 'caught up', 'write pause', 'read pause', 'cause'], rows)
}

function caughtUp({ id, how, bytes, ms, learnedBytes }: CatchUp): string {
  if (how === 'none') return `${id} none`
  const ahead = learnedBytes === 0 ? '' : learnedBytes === bytes ? ', all ahead' : `, ${bytesText(learnedBytes)} ahead`
  return `${id} ${how} ${bytesText(bytes)} in ${durationText(ms)}${ahead}`
}

function durationText(ms: number): string {
  return ms < 10_000 ? `${Math.round(ms)} ms` : `${(ms / 1_000).toFixed(1)} s`
}

function pauseText(ms: number | null): string {
  return ms === null ? '?' : durationText(ms)
}
