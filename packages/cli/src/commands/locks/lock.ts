// coppice lock: runs a command while holding a lock.
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Db, Lock } from '@coppice/vkv'
import type { Command } from 'commander'
import { settingsFor, withDb } from '../../base/context.ts'
import { interruptible } from '../../base/interruption.ts'
import { delayOption, durationOption } from '../../base/options.ts'
import { runUnder, type Ended } from '../../hold/run-under.ts'

const DEFAULT_TIMEOUT_MS = 10_000
const DEFAULT_TTL_MS = 10_000
const DEFAULT_GRACE_MS = 10_000

/** Adds --grace to a command that runs a child command under a lock or a leadership. */
export function graceOption(command: Command): Command {
  return command.option(
    '--grace <duration>',
    'time that the command gets to exit after a termination signal, before it is killed',
    delayOption,
    DEFAULT_GRACE_MS,
  )
}

/** The help paragraph about the child command, shared by `lock` and `elect`. */
export const UNDER_HELP = `The wait continues through any outage. Only a signal, a permanent error or the --wait of "coppice lock" ends it.
Without --wait, --timeout limits only the time to connect at the start.

The lock or leadership is held until the command and all its descendants have exited, so the children of a shell never
overlap with the next holder. When it cannot be renewed, they receive SIGTERM shortly before it expires, and are killed
when it expires. The next holder then finds it expired.

Every signal that would terminate coppice is forwarded to all of these processes. After SIGTERM, SIGINT or SIGQUIT they
have --grace to exit. SIGHUP, SIGUSR1 and SIGUSR2 do not start that period. While no command is running, SIGUSR1 is
ignored. Node undoes the effect of nohup, so make nohup a part of the command that you run.

If coppice itself stalls or dies, even by kill -9, a guard process stops the command. If that happens while the command
is starting, the guard has to search for it. It can do so only on Linux, and only if the command keeps COPPICE_FAMILY in
its environment.

On a terminal, the command stays in the foreground: it can read the terminal, and receives Ctrl-C once. That key does not
start the grace period. Ctrl-Z suspends the command, but the ttl keeps running. coppice may lose track of a background
process that outlives its parent, so make the shell wait, or run coppice with </dev/null.

A process that leaves the command's session (a daemon, setsid) is not tracked, so keep it in the foreground. After a host
wakes from sleep, the command may run for a moment without the lock. In both cases, write with the fencing token, so that
the store rejects late writes.

Windows has no signals. The command and its descendants are killed immediately, and coppice waits only for the command
itself.`

interface LockFlags {
  readonly ttl: number
  readonly grace: number
  readonly wait?: number
}

export function addLock(program: Command): void {
  graceOption(program.command('lock'))
    .description("run a command while holding a lock, and exit with the command's exit code")
    .argument('<name>', 'the name of the lock')
    .argument('<command...>', 'the command to run, after --')
    .option('--ttl <duration>', 'the lock expires this long after its last renewal', durationOption, DEFAULT_TTL_MS)
    .option(
      '--wait <duration>',
      'how long to wait for the lock; 0s tries once (default: until it is free)',
      delayOption,
    )
    .addHelpText(
      'after',
      `
Waiters queue in the store and are notified in turn, without polling. The command gets the fencing token in
COPPICE_LOCK_TOKEN; it grows with every holder. When the lock is lost, the command is killed (SIGTERM, then SIGKILL)
before another process can hold the lock, and the exit code is 4. The exit code is also 4 when the lock is not free
within --wait.

${UNDER_HELP}

Examples:
  coppice lock nightly --wait 5s -- ./backup.sh --all
  coppice lock deploy --ttl 30s -- sh -c 'echo "deploying with token $COPPICE_LOCK_TOKEN"; ./deploy'
  coppice lock once --wait 0s -- ./only-one-of-us.sh || [ $? = 4 ]    # for cron: a busy lock is no failure`,
    )
    .action(async (name: string, argv: string[], _flags, command: Command) => {
      const flags = command.opts<LockFlags>()
      await asHolder(command, (db, signal) => holding(db, name, argv, flags, signal))
    })
}

/**
 * Runs a command that waits for a lock or a leadership. `signal` is aborted when this process receives a termination
 * signal.
 */
export function asHolder(command: Command, work: (db: Db, signal: AbortSignal) => Promise<void>): Promise<void> {
  // SIGUSR1 is meant for the child command, and is ignored while none runs. Node would otherwise open its inspector.
  process.on('SIGUSR1', () => undefined)
  // Read the settings before the signal handlers are installed. Reading a token from stdin blocks, and a signal must
  // still be able to end the process meanwhile.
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
    const lock = await db.lock(name, { ttl, signal, wait: wait ?? Infinity })
    const env = { COPPICE_LOCK_TOKEN: String(lock.token) }
    const ended = signal.aborted ? undefined : await runUnder(lock, argv, { what, ttlMs: ttl, graceMs: grace, env })
    await giveBack(lock, ended)
    if (ended === undefined) continue
    process.exitCode = ended.code
    if (ended.lost) throw new ExitError(EXIT.conditionNotMet, `${what} was lost; the command was killed`)
    return
  }
}

/**
 * Releases the lock, or abandons it to tell the next holder that work may be incomplete. The lock is abandoned in two
 * cases: it was lost while the command ran, or no command ran and the previous holder had let the lock expire.
 */
export async function giveBack(
  lock: Pick<Lock, 'taken' | 'abandon' | 'release'>,
  ended: Ended | undefined,
): Promise<void> {
  const isHalfDone = ended === undefined ? lock.taken === 'expired' : ended.lost
  await (isHalfDone ? lock.abandon() : lock.release()).catch(() => undefined)
}
