// coppice elect runs a command as the leader of an election, and coppice leader prints the current leader.
import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Db } from '@coppice/vkv'
import type { Command } from 'commander'
import { settingsFor, withDb } from '../../base/context.ts'
import { durationOption } from '../../base/options.ts'
import { endWithReader, onOneLine, printJson, print } from '../../base/output.ts'
import { noteAside } from '../../hold/note-aside.ts'
import { runUnder, type Ended } from '../../hold/run-under.ts'
import { asHolder, giveBack, graceOption, UNDER_HELP } from './lock.ts'

const DEFAULT_TIMEOUT_MS = 10_000
const DEFAULT_TTL_MS = 10_000
/** The delay before a new campaign after the leadership was lost. */
const AGAIN_MS = 1_000

interface ElectFlags {
  readonly ttl: number
  readonly grace: number
  readonly value?: string
  readonly once?: boolean
}

export function addElect(program: Command): void {
  graceOption(program.command('elect'))
    .description('run a command as the leader of an election, and campaign again when the leadership is lost')
    .argument('<name>', 'the name of the election')
    .argument('<command...>', 'the command to run, after --')
    .option(
      '--ttl <duration>',
      'the leadership expires this long after its last renewal',
      durationOption,
      DEFAULT_TTL_MS,
    )
    .option('--value <text>', 'the value that this candidate publishes as the leader (default: HOST/PID)')
    .option('--once', 'exit with code 4 when the leadership is lost, instead of campaigning again')
    .addHelpText(
      'after',
      `
Candidates wait in a queue and are notified in turn, without polling. The command gets the fencing token in
COPPICE_LEADER_TOKEN; it grows with every leader. When the leadership is lost, the command is killed (SIGTERM, then
SIGKILL) before another candidate can lead, and the campaign starts again. When the command exits, coppice gives up the
leadership and exits with the command's exit code.

${UNDER_HELP}

Examples:
  coppice elect scheduler -- ./scheduler
  coppice elect scheduler --ttl 5s --value "$HOSTNAME" -- ./scheduler
  coppice leader scheduler -w`,
    )
    .action(async (name: string, argv: string[], _flags, command: Command) => {
      const flags = command.opts<ElectFlags>()
      await asHolder(command, (db, signal) => campaign(db, name, argv, flags, signal))
    })
  program
    .command('leader')
    .description("print the leader's fencing token and value; exit code 3 when there is no leader")
    .argument('<name>', 'the name of the election')
    .option('-w, --watch', 'keep printing every change until Ctrl-C')
    .addHelpText('after', '\nExamples:\n  coppice leader scheduler\n  coppice leader scheduler -w -o json')
    .action(async (name: string, _flags, command: Command) => {
      const settings = settingsFor(command)
      const { watch } = command.opts<{ readonly watch?: boolean }>()
      const printLeader = (leader: { readonly token: number; readonly value: string } | undefined): void => {
        if (settings.output === 'json') printJson(leader ?? null)
        else print(leader === undefined ? 'nobody' : `${leader.token}\t${onOneLine(leader.value)}`)
      }
      await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) => {
        if (watch === true) endWithReader()
        if (watch === true) for await (const leader of db.observe(name)) printLeader(leader)
        const leader = await db.leader(name)
        if (leader === undefined) throw new ExitError(EXIT.notFound, `election ${name} has no leader`)
        printLeader(leader)
      })
    })
}

async function campaign(
  db: Db,
  name: string,
  argv: readonly string[],
  flags: ElectFlags,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    const ended = await lead(db, name, argv, flags, signal)
    if (ended === undefined) continue
    if (!ended.lost || ended.interrupted) {
      process.exitCode = ended.code
      return
    }
    if (flags.once === true) {
      throw new ExitError(EXIT.conditionNotMet, `the leadership of ${name} was lost; the command was killed`)
    }
    noteAside(`campaigning for ${name} again`)
    await sleep(AGAIN_MS)
  }
}

/** Runs one term, from the campaign to the end of the leadership. */
async function lead(
  db: Db,
  name: string,
  argv: readonly string[],
  flags: ElectFlags,
  signal: AbortSignal,
): Promise<Ended | undefined> {
  const leadership = await db.elect(name, {
    ttl: flags.ttl,
    value: flags.value ?? `${hostname()}/${process.pid}`,
    wait: Infinity,
    signal,
  })
  noteAside(`leading ${name} with token ${leadership.token}`)
  const env = { COPPICE_LEADER_TOKEN: String(leadership.token) }
  const options = { what: `the leadership of ${name}`, ttlMs: flags.ttl, graceMs: flags.grace, env }
  const held = {
    signal: leadership.signal,
    get leftMs() {
      return leadership.lock.leftMs
    },
  }
  const ended = signal.aborted ? undefined : await runUnder(held, argv, options)
  await giveBack(leadership.lock, ended)
  return ended
}
