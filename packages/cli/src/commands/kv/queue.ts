// coppice queue: lists the queues and their jobs, changes jobs, and limits a queue.
import { confirm, ExitError, EXIT } from '@coppice/server/internal/base'
import type { ClearOptions, JobInfo, Queue, QueueInfo, QueueLimit } from '@coppice/vkv'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { settingsFor, withDb } from '../../base/context.ts'
import { countOption, delayOption, durationOption } from '../../base/options.ts'
import { note, onOneLine, print, printJson } from '../../base/output.ts'
import { knownInfo, limitText, notFound, printQueues, showJob, showJobs } from '../../queues/show.ts'
import { showQueue, unknownText } from '../../queues/show.ts'

const DEFAULT_TIMEOUT_MS = 30_000
const RETRIES_AT_ONCE = 500
const QUEUE_HELP = 'the name of the queue, as "coppice queue ls" shows it'

type State = JobInfo<unknown>['state']

export function addQueue(program: Command): void {
  const queue = program.command('queue').description('inspect, limit and clear the queues of jobs')
  addLists(queue)
  addChanges(queue)
  addLimits(queue)
}

function withQueue(
  command: Command,
  name: string,
  work: (queue: Queue, isJson: boolean) => Promise<void>,
): Promise<void> {
  const settings = settingsFor(command)
  return withDb(settings, DEFAULT_TIMEOUT_MS, (db) => work(db.queue(name), settings.output === 'json'))
}

function addLists(parent: Command): void {
  parent
    .command('ls')
    .description('list the queues that have jobs, workers or a limit')
    .argument('[prefix]', 'only the queues whose names begin with this', '')
    .addHelpText('after', '\nExample:\n  coppice queue ls')
    .action(async (prefix: string, _flags, command: Command) => {
      const settings = settingsFor(command)
      const queues = await withDb(settings, DEFAULT_TIMEOUT_MS, (db) => Array.fromAsync(db.queues({ prefix })))
      if (settings.output === 'json') printJson({ queues })
      else printQueues(queues)
    })
  parent
    .command('show')
    .description("show a queue's counts and dead jobs, or one job with its data; exit code 3 when either is unknown")
    .argument('<queue>', QUEUE_HELP)
    .argument('[job]', 'the id of a job')
    .option('--limit <n>', 'list at most this many dead jobs', countOption(1), 100)
    .addHelpText('after', '\nExample:\n  coppice queue show mail')
    .action((name: string, id: string | undefined, { limit }: { limit: number }, command: Command) =>
      withQueue(command, name, (queue, isJson) =>
        id === undefined ? showQueue(queue, limit, isJson) : showJob(queue, id, isJson),
      ),
    )
  parent
    .command('jobs')
    .description("list a queue's jobs in their order; exit code 3 when the queue is unknown")
    .argument('<queue>', QUEUE_HELP)
    .addOption(
      new Option('--state <state>', 'only the jobs in this state').choices(['ready', 'delayed', 'running', 'dead']),
    )
    .option('--limit <n>', 'list at most this many jobs', countOption(1), 100)
    .addHelpText(
      'after',
      "\nA job's age is the time that it has spent in its state.\n\nExamples:\n  coppice queue jobs mail\n  coppice queue jobs mail --state dead",
    )
    .action((name: string, { state, limit }: { state?: State; limit: number }, command: Command) =>
      withQueue(command, name, (queue, isJson) => showJobs(queue, state, limit, isJson)),
    )
}

function addChanges(parent: Command): void {
  parent
    .command('retry')
    .description('give a dead job all its attempts again; exit code 3 when there is no such dead job')
    .argument('<queue>', QUEUE_HELP)
    .argument('[job]', 'the id of the job')
    .option('--all', 'instead of an id: all dead jobs of the queue')
    .addHelpText('after', '\nExample:\n  coppice queue retry mail --all')
    .action((name: string, id: string | undefined, { all = false }: { all?: boolean }, command: Command) => {
      if (all === (id !== undefined)) command.error('error: give either the id of a job or --all')
      return withQueue(command, name, async (queue, isJson) => {
        const retried = id === undefined ? await retryAll(queue) : Number(await queue.retry(id))
        if (isJson) printJson({ queue: name, id, retried })
        if (id !== undefined && retried === 0) throw notFound(queue, 'dead job', id)
        if (!isJson) print(`retried ${retried} ${retried === 1 ? 'job' : 'jobs'}`)
      })
    })
  parent
    .command('cancel')
    .description('delete a job in any state; exit code 3 when it does not exist')
    .argument('<queue>', QUEUE_HELP)
    .argument('<job>', 'the id of the job')
    .addHelpText(
      'after',
      "\nA running job's signal is aborted, and it cannot be completed.\n\nExample:\n  coppice queue cancel mail welcome-7",
    )
    .action((name: string, id: string, _flags, command: Command) =>
      withQueue(command, name, async (queue, isJson) => {
        const cancelled = await queue.cancel(id)
        if (isJson) printJson({ queue: name, id, cancelled })
        if (!cancelled) throw notFound(queue, 'job', id)
        if (!isJson) print(`cancelled job ${onOneLine(id)}`)
      }),
    )
  parent
    .command('clear')
    .description('delete the jobs of one state; exit code 3 when the queue is unknown')
    .argument('<queue>', QUEUE_HELP)
    .addOption(
      new Option('--state <state>', 'the state of the jobs')
        .choices(['ready', 'delayed', 'dead'])
        .makeOptionMandatory(),
    )
    .option('--older-than <duration>', 'only the jobs that have been in that state for this long', delayOption)
    .option('--yes', 'do not ask for confirmation')
    .addHelpText(
      'after',
      '\nDelayed jobs include those that wait for their next attempt. Clearing cannot be undone.\n\n' +
        'Example:\n  coppice queue clear mail --state dead --older-than 7d --yes',
    )
    .action(
      (name: string, flags: { state: ClearOptions['state']; olderThan?: number; yes?: boolean }, command: Command) => {
        const { state, olderThan = 0, yes = false } = flags
        if (!yes && process.stdin.isTTY !== true)
          throw new ExitError(EXIT.usage, 'nothing was changed: add --yes to confirm')
        return withQueue(command, name, async (queue, isJson) => {
          const count = `${olderThan > 0 ? 'the older ones of ' : ''}${(await knownInfo(queue))[state]}`
          if (!yes && !(await confirm(`Delete ${count} ${state} jobs of ${onOneLine(name)}?`)))
            throw new ExitError(EXIT.usage, 'nothing was changed')
          const deleted = await queue.clear({ state, olderThan })
          if (isJson) printJson({ queue: name, state, deleted })
          else print(`deleted ${deleted} ${deleted === 1 ? 'job' : 'jobs'}`)
        })
      },
    )
}

function addLimits(parent: Command): void {
  parent
    .command('limit')
    .description('show or replace the limit that all workers of a queue share')
    .argument('<queue>', QUEUE_HELP)
    .option('--running <n>', 'the most jobs that run at a time', countOption(0))
    .option('--rate <n/duration>', 'the most attempts that start in any such period, as in 50/1s', rateOption)
    .addOption(new Option('--none', 'remove the limit, and a pause').conflicts(['running', 'rate']))
    .addHelpText('after', '\nExample:\n  coppice queue limit mail --running 10 --rate 50/1s')
    .action((name: string, { none, running, rate }: QueueLimit & { none?: boolean }, command: Command) =>
      withQueue(command, name, async (queue, isJson) => {
        if (running !== undefined || rate !== undefined) {
          // A limit may precede the first job.
          if ((await queue.info()) === undefined) note(`${unknownText(queue)} so far`)
          await queue.limit({ running, rate })
        } else await knownInfo(queue)
        if (none === true) await queue.limit(null)
        await printLimit(queue, isJson)
      }),
    )
  const descriptions = {
    pause: 'start no more jobs of a queue, whatever limit its application sets',
    resume: 'start the jobs of a paused queue again, under its limit',
  }
  for (const change of ['pause', 'resume'] as const)
    parent
      .command(change)
      .description(descriptions[change])
      .argument('<queue>', QUEUE_HELP)
      .addHelpText('after', `\nExample:\n  coppice queue ${change} mail`)
      .action((name: string, _flags, command: Command) =>
        withQueue(command, name, async (queue, isJson) => {
          await knownInfo(queue)
          await queue.changeLimit(change)
          await printLimit(queue, isJson)
        }),
      )
}

async function printLimit(queue: Queue, isJson: boolean): Promise<void> {
  const info: Pick<QueueInfo, 'paused' | 'limit'> = (await queue.info()) ?? { paused: false }
  if (isJson) printJson({ queue: queue.name, paused: info.paused, limit: info.limit ?? null })
  else print(`the limit of ${onOneLine(queue.name)}: ${limitText(info) || 'none'}`)
}

function rateOption(text: string): QueueLimit['rate'] {
  const [, max, per] = /^(\d+)\/(.+)$/.exec(text) ?? []
  if (max === undefined) throw new InvalidArgumentError('The value must be a number and a duration, such as 50/1s.')
  return { max: countOption(1)(max), per: durationOption(/^\d/.test(per!) ? per! : `1${per}`) }
}

/** Retries the jobs that are dead now. One that dies again joins the end of the list, and is left there. */
async function retryAll(queue: Queue): Promise<number> {
  await knownInfo(queue)
  const ids = await Array.fromAsync(queue.jobsWithoutData({ state: 'dead' }), ({ id }) => id)
  let retried = 0
  for (let at = 0; at < ids.length; at += RETRIES_AT_ONCE) {
    const results = await Promise.all(ids.slice(at, at + RETRIES_AT_ONCE).map((id) => queue.retry(id)))
    retried += results.filter(Boolean).length
  }
  return retried
}
