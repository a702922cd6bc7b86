// coppice lock: runs a command while holding a lock.
import { CliError, EXIT } from '@coppice/server/internal/base'
import type { Db, Lock } from '@coppice/vkv'
import type { Command } from 'commander'
import { settingsFor, withDb } from '../../base/context.js'
import { interruptible } from '../../base/interruption.js'
import { durationOption } from '../../base/options.js'
import { runUnder, type Ended } from '../../hold/run-under.js'

const DEFAULT_TIMEOUT_MS = 10_000
const DEFAULT_TTL_MS = 10_000
/** Of a wait without an end. */
export const FOREVER_MS = 24 * 3_600_000
const DEFAULT_GRACE_MS = 10_000

/** Of verbs that run a command under something that is held. */
export function graceOption(command: Command): Command {
  return command.option(
    '--grace <duration>',
    'a command that was told to end has so long, then it is killed',
    durationOption,
    DEFAULT_GRACE_MS,
  )
}

/** How such a verb treats its command; for its help. */
export const UNDER_HELP = `It is kept until the command and all that it started have ended: a shell's end is not the end of its children. Signals are passed on to
all of them; after SIGTERM, SIGINT or SIGQUIT they have --grace to end. If this process dies itself, by kill -9 too, a second one beside it
ends the command. What leaves the command's session (a daemon, setsid) is not seen: have it stay in the foreground. On a machine that slept the
command may run for a moment after it wakes: the token is what keeps its writes out then.`

interface LockFlags {
  readonly ttl: number
  readonly grace: number
  readonly wait?: number
}

export function addLock(program: Command): void {
  graceOption(program.command('lock'))
    .description('run a command while holding a lock; its exit code is the command’s')
    .argument('<name>', 'of the lock')
    .argument('<command...>', 'after --')
    .option(
      '--ttl <duration>',
      'others may take the lock so long after this process was last heard',
      durationOption,
      DEFAULT_TTL_MS,
    )
    .option('--wait <duration>', 'how long to wait for the lock (default: until it is free)', durationOption)
    .addHelpText(
      'after',
      `
Those who wait stand in a queue in the store and are woken when the lock is theirs; nobody polls. The command gets the lock's token in
COPPICE_LOCK_TOKEN: it grows from holder to holder. When the lock is lost the command is killed (SIGTERM, then SIGKILL), before anybody
else can hold the lock, and the exit code is 4; it is 4 as well when the lock is not free within --wait.

${UNDER_HELP}

Examples:
  coppice lock nightly --wait 5s -- ./backup.sh --all
  coppice lock deploy --ttl 30s -- sh -c 'echo "deploying with token $COPPICE_LOCK_TOKEN"; ./deploy'
  coppice lock once --wait 0s -- ./only-one-of-us.sh || echo 'another runs it'`,
    )
    .action(async (name: string, argv: string[], _flags, command: Command) => {
      const flags = command.opts<LockFlags>()
      await asHolder(command, (db, signal) => holding(db, name, argv, flags, signal))
    })
}

/** Runs a verb that waits for something to hold; `signal` is aborted when this process is told to end. */
export function asHolder(command: Command, work: (db: Db, signal: AbortSignal) => Promise<void>): Promise<void> {
  // It is meant for the command, also while none runs: Node would open its inspector for it.
  process.on('SIGUSR1', () => undefined)
  // A token may come on stdin: while that is waited for, signals must end this process by themselves.
  const settings = settingsFor(command)
  return interruptible((signal) => withDb(settings, DEFAULT_TIMEOUT_MS, (db) => work(db, signal), signal))
}

async function holding(
  db: Db,
  name: string,
  argv: readonly string[],
  { ttl, wait, grace }: LockFlags,
  signal: AbortSignal,
): Promise<void> {
  const what = `the lock ${name}`
  for (;;) {
    const lock = await db.lock(name, { ttl, signal, ...(wait === undefined ? { timeout: FOREVER_MS } : { wait }) })
    const env = { COPPICE_LOCK_TOKEN: String(lock.token) }
    const ended = signal.aborted ? undefined : await runUnder(lock, argv, { what, ttlMs: ttl, graceMs: grace, env })
    await giveBack(lock, ended)
    if (ended === undefined) continue
    process.exitCode = ended.code
    if (ended.lost) throw new CliError(EXIT.conditionNotMet, `${what} was lost; the command was killed`)
    return
  }
}

/** The next holder is told of work that may be half done: of this command, or of the one before if none ran. */
export async function giveBack(
  lock: Pick<Lock, 'taken' | 'abandon' | 'release'>,
  ended: Ended | undefined,
): Promise<void> {
  const isHalfDone = ended === undefined ? lock.taken === 'expired' : ended.lost
  await (isHalfDone ? lock.abandon() : lock.release()).catch(() => undefined)
}
