// coppice locks and coppice unlock: list the holders of locks and semaphores, and release one by force.
import { definedOptions } from '@coppice/protocol'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Db, LockInfo } from '@coppice/vkv'
import type { Command } from 'commander'
import { printedCommand, shellWord } from '../../base/command-line.ts'
import { settingsFor, withDb } from '../../base/context.ts'
import { endWithReader, onOneLine, print, printJson } from '../../base/output.ts'

const DEFAULT_TIMEOUT_MS = 10_000
/** The maximum number of a semaphore's holders for which an error prints a command. */
const NAMED_HOLDERS = 10

export function addLocks(program: Command): void {
  program
    .command('locks')
    .description('list locks and semaphores with their holders and waiters')
    .argument('[prefix]', 'only names with this prefix', '')
    .addHelpText(
      'after',
      `
A line has the fencing token, the number of waiters, the lock's name and its owner: the name of the process that holds
it, which is HOST/PID by default.

Token 0 marks a free lock that has waiters, or whose last holder did not release it. A semaphore consists of the locks
NAME/queue and NAME/permit/…, and the line of each held permit ends with the semaphore's use. JSON has it in "semaphores".
A line ends with the process names of the first ten waiters, in the order of their turns. JSON has them in "waiting".

Examples:
  coppice locks
  coppice locks orders/ -o json`,
    )
    .action(async (prefix: string, _flags, command: Command) => {
      const settings = settingsFor(command)
      endWithReader()
      await withDb(settings, DEFAULT_TIMEOUT_MS, (db) => (settings.output === 'json' ? asJson : asTable)(db, prefix))
    })
}

/** Scripts read this table, so it has one line for each lock, also for those of which a semaphore consists. */
async function asTable(db: Db, prefix: string): Promise<void> {
  print(`${'token'.padStart(12)} ${'waiters'.padStart(8)} name, owner`)
  const remarks = new Map<string, string>()
  for await (const { name, waiters, limit, weight, holders } of semaphoresOf(db, prefix)) {
    const use = `${weight} of ${limit} in use, ${waiters} waiting`
    for (const holder of holders) remarks.set(holder.name, ` (semaphore ${name}: weight ${holder.weight}, ${use})`)
  }
  for await (const { name, token, waiters, owner, waiting = [] } of db.locks({ prefix, waiting: true })) {
    const queue =
      waiting.length === 0 ? '' : ` (waiting: ${waiting.join(', ')}${waiters > waiting.length ? ', …' : ''})`
    const text = `${name}${owner === '' ? '' : `, ${owner}`}${remarks.get(name) ?? ''}${queue}`
    print(`${String(token).padStart(12)} ${String(waiters).padStart(8)} ${onOneLine(text)}`)
  }
}

async function asJson(db: Db, prefix: string): Promise<void> {
  const locks: object[] = []
  const semaphores: object[] = []
  for await (const { name, token, waiters, owner, waiting } of db.locks({ prefix, waiting: true }))
    locks.push({ name, token, waiters, owner, waiting })
  for await (const { holders, ...use } of semaphoresOf(db, prefix))
    semaphores.push({ ...use, holders: holders.map(({ token, owner, weight }) => ({ token, owner, weight })) })
  printJson(semaphores.length === 0 ? { locks } : { locks, semaphores })
}

async function* semaphoresOf(db: Db, prefix: string) {
  for await (const { name, waiters, semaphore } of db.locks({ prefix, semaphores: true }))
    if (semaphore !== undefined) yield { name, waiters, ...semaphore }
}

export function addUnlock(program: Command): void {
  program
    .command('unlock')
    .description("release a lock or a semaphore's permit by force; exit code 3 when it is not held")
    .argument('<name>', 'the name of the lock or semaphore')
    .option('--token <n>', 'only if it is held with this fencing token, as "coppice locks" shows it')
    .addHelpText(
      'after',
      `
From then on, the store rejects writes with the former holder's fencing token. That process notices within a quarter of
the lock's ttl, so its work outside the store may continue for that long. The next holder is notified that the lock was
not released by its holder. If a semaphore has several holders, --token selects one; without it, the exit code is 4.

Example:
  coppice unlock nightly --token 4711`,
    )
    .action(async (name: string, _flags, command: Command) => {
      // Commander parses --token as the global access token option. If the value is a number, treat it as this
      // command's fencing token, because an access token is never a number.
      const flags = command.optsWithGlobals<{ token?: string }>()
      const isFencingToken = flags.token !== undefined && !flags.token.startsWith('cop_')
      if (isFencingToken && !/^[1-9]\d{0,15}$/.test(flags.token!))
        throw new ExitError(EXIT.usage, '--token: must be the number that "coppice locks" shows, or an access token')
      const token = isFencingToken ? Number(flags.token) : undefined
      const settings = settingsFor(command, 'client', isFencingToken ? { ...flags, token: undefined } : flags)
      const released = await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) => {
        if (await db.releaseLock(name, definedOptions({ token }))) return true
        const permits = (await permitsOf(db, name)).filter((permit) => token === undefined || permit.token === token)
        if (token === undefined && permits.length > 1) {
          if (settings.output === 'json') printJson({ name, released: false })
          const lines = permits
            .slice(0, NAMED_HOLDERS)
            .map((permit) => printedCommand(`unlock ${shellWord(name)} --token ${permit.token}`))
          throw new ExitError(
            EXIT.conditionNotMet,
            `the semaphore ${name} has ${permits.length} holders, which "${printedCommand('locks')}" lists; release one of them:\n  ${lines.join('\n  ')}`,
          )
        }
        return permits[0] !== undefined && db.releaseLock(permits[0].name, { token: permits[0].token })
      })
      if (settings.output === 'json') printJson({ name, released })
      if (!released)
        throw new ExitError(EXIT.notFound, `nobody holds ${name}${token === undefined ? '' : ` with token ${token}`}`)
      if (settings.output === 'table') print(`${onOneLine(name)} was released`)
    })
}

/** The held permits of the semaphore with this name, or none if there is no such semaphore. */
async function permitsOf(db: Db, name: string): Promise<readonly LockInfo[]> {
  for await (const semaphore of semaphoresOf(db, name)) if (semaphore.name === name) return semaphore.holders
  return []
}
